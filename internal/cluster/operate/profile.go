package operate

import (
	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/textutil"
)

// CheckPatch returns an [errkind.Refused] error unless it is known which replicas the running brokers treat as
// observers. Either profile of the patch suffices. The caller must have called [kafka.Client.ReadStates] on the
// snapshot.
//
// A single broker that ignores the observer list is enough to refuse, because it can become the leader of any partition
// that it hosts.
func CheckPatch(s *kafka.Snapshot) error {
	if _, unpatched := s.PatchedBrokers(); len(unpatched) > 0 {
		return advice.Refusef("the observers cannot be seen or changed: that needs the patch on every running broker, "+
			"but there are stock jars on %s. Install the patch; meanwhile, %s shows the replicas",
			textutil.Brokers(unpatched), advice.Step{Kind: advice.Lag})
	}
	return CheckPatchToPromote(s)
}

// CheckPatchToPromote is like [CheckPatch], but accepts stock jars on some of the brokers. They already treat every
// replica as promoted.
func CheckPatchToPromote(s *kafka.Snapshot) error {
	patched, unpatched := s.PatchedBrokers()
	if len(patched) == 0 && len(unpatched) > 0 {
		return CheckPatch(s)
	}

	// Only brokers with the full profile show the values of observer.* settings.
	showsSettings := s.Observers.NeedsFullPatch()
	if minimal := s.MinimalBrokers(); len(minimal) > 0 && showsSettings {
		return advice.Refusef("the observers cannot be seen or changed: the cluster has observer.* settings, which the "+
			"minimal profile on %s ignores. Finish the change of profile; see %s", textutil.Brokers(minimal), minimalPage)
	}

	// If the settings are unreadable, let the command continue. It reports the missing permission itself.
	if len(patched) > 0 || showsSettings || s.Observers.Unknown {
		return nil
	}
	for _, b := range s.Brokers {
		if problem := s.States[b.ID].Problem; problem != "" {
			return advice.Refusef("no broker has reported whether it runs the patch; broker %d: %s", b.ID, problem)
		}
	}
	return nil
}

// CheckFullPatch is like [CheckPatch], but also refuses if a running broker has the minimal profile.
func CheckFullPatch(s *kafka.Snapshot) error {
	if minimal := s.MinimalBrokers(); len(minimal) > 0 {
		return advice.Refusef("this needs the full profile of the patch, but the minimal profile runs on %s; "+
			"build it with 'observer-patch apply --profile full'. %s has the manual procedure",
			textutil.Brokers(minimal), minimalPage)
	}
	return CheckPatch(s)
}

// hasOverrides reports whether topics can have observer settings of their own. That needs the full profile and KRaft.
func hasOverrides(s *kafka.Snapshot) bool {
	return !s.Observers.ZooKeeper && len(s.MinimalBrokers()) == 0
}

var minimalPage = advice.Step{Kind: advice.HelpMinimal}
