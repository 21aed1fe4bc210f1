package framework

import (
	"fmt"
	"time"
)

// FailoverSessionTimeout is the broker.session.timeout.ms of [FailoverProfile].
const FailoverSessionTimeout = 4 * time.Second

// FailoverProfile returns the server properties that we recommend for a short RTO in KRaft mode.
func FailoverProfile() map[string]string {
	return map[string]string{
		"broker.session.timeout.ms":    fmt.Sprint(FailoverSessionTimeout.Milliseconds()),
		"broker.heartbeat.interval.ms": "500",
		"replica.fetch.backoff.ms":     "200",
		// If the active controller stops responding, a broker must time out and find the new controller before the broker's
		// session expires. Otherwise the broker is fenced.
		"controller.quorum.request.timeout.ms": "1000",
		// A leader keeps sending AlterPartition to the previous controller until this timeout expires, which delays the
		// promotion of an observer.
		"controller.socket.timeout.ms": "2000",
	}
}
