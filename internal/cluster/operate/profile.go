package operate

import (
	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/textutil"
)

// CheckFullPatch returns an [errkind.Refused] error if a running broker lacks the full patch, or if the full patch
// could not be detected on any broker. Every command that reads a cluster calls it, except lag. The caller must have
// called [kafka.Client.ReadStates] on the snapshot.
//
// A broker with the minimal profile, the reduced variant of the patch, responds like stock Kafka: it accepts observer.*
// settings, ignores them, and does not report which replicas are observers. One such broker is enough to refuse,
// because it can become the leader of any partition that it hosts.
func CheckFullPatch(s *kafka.Snapshot) error {
	with, without := s.FullPatchBrokers()
	if len(without) > 0 {
		return advice.Refusef("the observers cannot be seen or changed: that needs the full patch on every running broker, "+
			"but there are stock jars or the minimal profile on %s. Install the full patch, or use %s and the steps in "+
			"'observerctl help minimal-profile'", textutil.Brokers(without), advice.Step{Kind: advice.Lag})
	}

	// Brokers without the full patch hide the values of observer.* settings, so visible values imply the full patch.
	showsSettings := len(s.Observers.Configs) > 0
	// If the settings are unreadable, let the command continue. It reports the missing permission itself.
	if len(with) > 0 || showsSettings || s.Observers.Unknown {
		return nil
	}
	for _, b := range s.Brokers {
		if problem := s.States[b.ID].Problem; problem != "" {
			return advice.Refusef("no broker has reported whether it runs the full patch; broker %d: %s", b.ID, problem)
		}
	}
	return nil
}
