package ledger

import (
	"fmt"
	"slices"

	"github.com/samber/lo"
)

// The roles of applications. Consumers subscribe, and leave the commits to their client's default behavior.
const (
	// plain writes two orders per second.
	plain = "plain"
	// steady writes a transfer every two seconds.
	steady = "steady"
	// slow is like steady, but the test makes it keep a transaction open across the fault.
	slow = "slow"
	// every10ms and every100ms write transfers to the fast topics with these pauses, and abort every fifth. They run only
	// while the file "fast" exists.
	every10ms  = "every10ms"
	every100ms = "every100ms"
	// reader consumes all data topics.
	reader = "reader"
	// shared is a group of two members, which also consume the quiet topics.
	shared = "shared"
	// replaced is a reader that dies with east. Its replacement starts during the outage.
	replaced = "replaced"
	// busy consumes the orders, and can be made to process one batch throughout a failover. With aiokafka, this also
	// stops its heartbeats. Its session then expires, and it later commits its old position without a member ID.
	busy = "busy"
	// processor uses Kafka Streams to turn each order into a transfer.
	processor = "processor"
)

// untunedLibrdkafka is a client that keeps even its timeout for connections.
const untunedLibrdkafka = "librdkafka-untuned"

// application is one client in one of the programs in testdata. Their arguments are the bootstrap servers, a directory,
// and the client, role and name of each application.
//
// An application appends each [event] to the file "history" in that directory, and creates its client again after an
// error. While the file NAME.gate exists, a producer waits before its commit, and a busy consumer after its batch.
//
// The clients have their default timeouts, except for those that would add up to minutes behind a silent link.
type application struct {
	client string
	role   string
	// name is also the group ID and the transactional ID.
	name string
	// coordinator is lost or surviving.
	coordinator int32
}

type applications []application

func applicationsFor(version string) applications {
	all := applications{{client: "java", role: plain, name: "java-plain"}}
	add := func(client string, roles ...string) {
		for _, role := range roles {
			all = append(all, newApplication(client, role, lost), newApplication(client, role, surviving))
		}
	}
	add("java", steady, slow, reader, busy, processor)
	if version >= "4.0" {
		add("java848", reader) // the consumer group protocol of KIP-848
	}
	if version >= "4.2" {
		add("java1071", processor) // the streams group protocol of KIP-1071
	}
	add("librdkafka", steady, slow, every100ms, reader, shared, replaced) // it uses transaction version 1
	all = append(all, newApplication("librdkafka", every10ms, lost))
	add("aiokafka", steady, slow, reader, busy)
	add("sarama", steady, slow, reader)
	add("franz", steady, slow, reader)
	return all
}

// newApplication chooses a name that Kafka maps to the given partition of the internal topics.
func newApplication(client, role string, coordinator int32) application {
	for i := 0; ; i++ {
		name := fmt.Sprintf("%s-%s-%s%d", client, role, []string{lost: "lost", surviving: "surviving"}[coordinator], i)
		var hash int32
		for _, c := range name {
			hash = 31*hash + c
		}
		if hash&1 == coordinator {
			return application{client: client, role: role, name: name, coordinator: coordinator}
		}
	}
}

// topics returns the busy topics that the application consumes.
func (a application) topics() []string {
	switch a.role {
	case reader, shared, replaced:
		return dataTopics
	case busy, processor:
		return []string{orders}
	default:
		return nil
	}
}

func (all applications) withRole(roles ...string) applications {
	return lo.Filter(all, func(a application, _ int) bool { return slices.Contains(roles, a.role) })
}

func (all applications) withoutRole(roles ...string) applications {
	return lo.Without(all, all.withRole(roles...)...)
}

func (all applications) withClient(clients ...string) applications {
	return lo.Filter(all, func(a application, _ int) bool { return slices.Contains(clients, a.client) })
}

func (all applications) withCoordinator(coordinator int32) applications {
	return lo.Filter(all, func(a application, _ int) bool { return a.coordinator == coordinator })
}
