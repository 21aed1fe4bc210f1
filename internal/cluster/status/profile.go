package status

import (
	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/textutil"
)

// withoutRoles finishes the report on a cluster whose observers cannot be seen, for the given reason. It keeps what
// holds whichever replicas are observers. It gives no advice: a replica outside the ISR may be a healthy observer.
func (rb *builder) withoutRoles(reason error) *Report {
	rb.Unknown = append(rb.Unknown, reason.Error())
	rb.Protection = Protection{Unknown: rb.Partitions, UnprotectedTopics: []string{}}
	rb.ObserverLag = ObserverLag{Unknown: rb.Partitions}
	rb.Advice = []advice.Procedure{}

	// The predictions count on replicas that join an ISR, which an observer does not.
	rb.Racks = []RackImpact{}
	for _, b := range rb.byID {
		b.Stops = max(b.Stops, b.AtMinISR)
	}

	if down := rb.s.BrokersWhere(unavailable); len(down) > 0 {
		rb.addCause("%s unavailable.", subject("Broker", down, "is", "are"))
	}
	rb.addOpenRecovery()

	rb.Verdict, rb.Headline = rb.verdictWithoutRoles()
	return rb.Report
}

func (rb *builder) verdictWithoutRoles() (verdict Verdict, headline string) {
	if failure := rb.failure(); failure != "" {
		return Failing, failure
	}
	if with, without := rb.s.FullPatchBrokers(); len(with) > 0 {
		return Degraded, "DEGRADED   the full patch is missing on " + textutil.Brokers(without)
	}
	return Unknown, "PROTECTION IS UNKNOWN   the brokers do not report their observers"
}
