package operate

import (
	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/textutil"
)

// CheckFullPatch returns an [errkind.Refused] error if a running broker lacks the full patch, or if none has shown that
// it has it. Every command that reads a cluster applies this rule, except lag. The snapshot needs
// [kafka.Client.ReadStates].
//
// The minimal profile answers like stock Kafka: it accepts observer.* settings, ignores them, and does not tell which
// replicas are observers. One such broker is enough, because any partition that it hosts may get it as its leader.
func CheckFullPatch(s *kafka.Snapshot) error {
	with, without := s.FullPatchBrokers()
	if len(without) > 0 {
		return advice.Refusef("the observers cannot be seen or changed: that needs the full patch on every running broker, "+
			"but there are stock jars or the minimal profile on %s. Install the full patch, or use %s and the steps in "+
			"'observerctl help minimal-profile'", textutil.Brokers(without), advice.Step{Kind: advice.Lag})
	}

	// Only the full patch shows the values of its settings.
	showsSettings := len(s.Observers.Configs) > 0
	// Where not even the settings are readable, each command names the missing permission.
	if len(with) > 0 || showsSettings || s.Observers.Unknown {
		return nil
	}
	for _, b := range s.Brokers {
		if problem := s.States[b.ID].Problem; problem != "" {
			return advice.Refusef("no broker has said whether it runs the full patch; broker %d: %s", b.ID, problem)
		}
	}
	return nil
}
