package status

import (
	"fmt"
	"slices"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/health"
	"observer-patch/internal/textutil"
)

// warnings lists the operations that would make the situation worse. They do not contradict the advised steps.
func warnings(f *Facts, advised []advice.Step) []string {
	if f.Snapshot.QuorumCommits {
		return []string{"Do not stop a controller that responds: the quorum could be lost."}
	}
	if f.Snapshot.NoController {
		return []string{"Do not restart any broker: it could not register again."}
	}

	all := []string{}
	warn := func(format string, args ...any) { all = append(all, fmt.Sprintf(format, args...)) }
	// Do not warn against restarts if the advice is to shut down the current leaders. That is the case when followers
	// must be elected to keep their records, and when the old site has returned during a failover.
	if !f.CanRescue() && !f.Extension.IsOvertaken {
		warnAgainstRestarts(f, advised, warn)
	}
	if len(f.LastInSync) > 0 {
		warn("Do not start %s with %s: that would erase %s.", textutil.Brokers(f.LastInSync),
			plural(len(f.LastInSync), "an empty disk", "empty disks"), f.LeaderlessPartitions())
	}
	isDivergedObserver := func(r fault) bool { return isDiverged(r) && r.observer }
	if ids := brokersOf(f.faultsWhere(isDivergedObserver)); len(ids) > 0 && !f.Snapshot.GuardsAllReplicas() {
		warn("Do not promote observer %s while the leaders run: it would truncate the records that they lack.", anyOf(ids))
	}
	if len(f.Quorum.offline()) > 0 && health.SpareVoters(f.Snapshot.Quorum) <= 0 {
		warn("Do not stop another controller: the quorum would be lost.")
	}
	return all
}

func warnAgainstRestarts(f *Facts, advised []advice.Step, warn func(string, ...any)) {
	led := f.Partitions - f.Leaderless
	var voters, fragile []int32 // the brokers whose restart would leave partitions without a leader
	most := 0
	for _, b := range f.Brokers {
		switch {
		case !b.Alive || b.Leaderless == 0 || advisesRestart(advised, b.ID): // the step states its cost
		case f.quorumNeeds(b.ID):
			voters = append(voters, b.ID)
		default:
			fragile = append(fragile, b.ID)
			most = max(most, b.Leaderless)
		}
	}

	if len(voters) > 0 {
		warn("Do not restart broker %s: the controller quorum would be lost.", anyOf(voters))
	}
	switch {
	case len(fragile) > 1:
		warn("Do not restart broker %s: each is the only in-sync replica of up to %s.",
			anyOf(fragile), partitions(most))
	case most == led && led > 1:
		warn("Do not restart broker %d: it is the only leader left.", fragile[0])
	case most > 0:
		warn("Do not restart broker %d: it is the only in-sync replica of %s.", fragile[0], partitions(most))
	}

	onlyUnderReplicated := f.rejecting() == 0 && !f.HasDiverged() && f.UnderReplicated > 0
	if onlyUnderReplicated {
		var stopping []int32
		stops := 0
		for _, b := range f.Brokers {
			if b.Stops > 0 && b.Leaderless == 0 && !advisesRestart(advised, b.ID) {
				stopping = append(stopping, b.ID)
				stops = max(stops, b.Stops)
			}
		}

		if len(stopping) > 0 {
			affected := plural(len(stopping), "", "up to ") + partitions(stops)
			warn("Do not restart broker %s: writes would stop on %s.", anyOf(stopping), affected)
		}
	}
}

func advisesRestart(steps []advice.Step, broker int32) bool {
	return slices.ContainsFunc(steps, func(s advice.Step) bool {
		return (s.Kind == advice.RestartBrokers || s.Kind == advice.StopBrokers) && slices.Contains(s.Targets.Brokers, broker)
	})
}
