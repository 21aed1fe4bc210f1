package operate

import (
	"errors"
	"slices"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/health"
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

	if minimal := s.MinimalBrokers(); len(minimal) > 0 && s.Observers.NeedsFullPatch() {
		return advice.Refusef("the observers cannot be seen or changed: the cluster has observer.* settings that the "+
			"minimal profile on %s ignores. Finish the change of profile; %s shows how",
			textutil.Brokers(minimal), advice.Step{Kind: advice.Status})
	}

	// If the settings are unreadable, let the command continue. It reports the missing permission itself.
	if len(patched) > 0 || len(s.Observers.Configs) > 0 || s.Observers.Unknown {
		return CheckRepair(s, nil)
	}
	for _, b := range s.Brokers {
		if problem := s.States[b.ID].Problem; problem != "" {
			return advice.Refusef("no broker has reported whether it runs the patch; broker %d: %s", b.ID, problem)
		}
	}
	return nil
}

// ErrAmbiguous is wrapped by the error of [CheckPatch] if its only objection is [kafka.Observers.Ambiguous].
var ErrAmbiguous = errors.New("the observers are unknown")

// CheckRepair refuses updates while a list or a promotion policy is invalid, unless they replace or delete one of them.
func CheckRepair(s *kafka.Snapshot, updates kafka.ConfigUpdates) error {
	o := &s.Observers
	if len(o.Ambiguous) == 0 || lo.Some(o.Ambiguous, lo.Keys(updates)) {
		return nil
	}
	key := o.Ambiguous[0]
	return advice.Refusef("%w, because %q is invalid: %s. Running nodes keep the last valid value. "+
		"Repair it with %s", ErrAmbiguous, key+"="+o.Configs[key], o.Invalid[key], RepairStep(s))
}

// RepairStep returns the next step that repairs [kafka.Observers.Ambiguous].
//
// Deleting the default policy could turn automatic promotion off, so the step lets the operator choose. Deleting the
// default list would promote its observers, so the step offers to list the brokers that stay out of an ISR although
// they have caught up. If there are none, or if another broker could be an observer too, the operator must supply it.
func RepairStep(s *kafka.Snapshot) advice.Step {
	if slices.Contains(s.Observers.Ambiguous, kafka.SettingPromotion.Key(kafka.ClusterDefault)) {
		forecast := advice.Forecast{Condition: advice.IfPolicyWanted}
		return advice.Step{Kind: advice.SetPolicy, Targets: advice.Targets{Policy: "on"}, Forecast: forecast}
	}

	defaultList := []string{kafka.SettingIDs.Key(kafka.ClusterDefault), kafka.SettingRacks.Key(kafka.ClusterDefault)}
	if !lo.Some(s.Observers.Ambiguous, defaultList) {
		return advice.Step{Kind: advice.ResetInvalid, Forecast: advice.Forecast{Effect: advice.DeletesInvalidKeys}}
	}

	var keptOut, unclear []int32
	for p := range health.Partitions(s) {
		for _, id := range p.Replicas {
			switch {
			case !Inherits(s, p.Topic.Name) || p.Lists(id) || p.InISR(id):
			case p.Replica(id).Condition == health.CaughtUp:
				keptOut = append(keptOut, id)
			default:
				unclear = append(unclear, id)
			}
		}
	}
	if len(keptOut) == 0 || !lo.Every(keptOut, unclear) {
		return advice.Step{Kind: advice.ListObservers}
	}

	slices.Sort(keptOut)
	step := Request{Brokers: slices.Compact(keptOut)}.Step(advice.Demote)
	step.Forecast.Condition = advice.IfMeantToObserve
	return step
}

// CheckFullPatch is like [CheckPatch], but also refuses if a running broker has the minimal profile.
func CheckFullPatch(s *kafka.Snapshot) error {
	if minimal := s.MinimalBrokers(); len(minimal) > 0 {
		return advice.Refusef("this needs the full profile of the patch, but the minimal profile runs on %s; "+
			"build it with 'observer-patch apply --profile full'. %s has the manual procedure",
			textutil.Brokers(minimal), runbook)
	}
	return CheckPatch(s)
}

// checkFullProfile refuses the given flags if a running broker has the minimal profile.
func checkFullProfile(s *kafka.Snapshot, flags string) error {
	if minimal := s.MinimalBrokers(); len(minimal) > 0 {
		return advice.Refusef("the minimal profile on %s has only one observer list and one promotion policy; omit %s, "+
			"or install jars from 'observer-patch apply --profile full'", textutil.Brokers(minimal), flags)
	}
	return nil
}

var runbook = advice.Step{Kind: advice.HelpRunbook}
