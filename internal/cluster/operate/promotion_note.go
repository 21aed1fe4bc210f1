package operate

import (
	"maps"
	"slices"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/kafka"
)

const promotionsNote = "promotions"

// Promotions is the note with the promotions that watch has made, and that nobody has undone. It is stored in the same
// request as each promotion, so it survives the loss of watch's own state. Without it, a promoted observer would look
// like any full replica, and a temporary policy like the operator's choice.
//
// A scope is a topic name or [kafka.ClusterDefault].
type Promotions struct {
	// Lists maps each scope to the brokers that were on its observer list before the first promotion.
	Lists map[string][]int32 `json:"lists,omitempty"`
	// Policies lists the scopes in which watch has turned automatic promotion on.
	Policies []string `json:"policies,omitempty"`
}

// LoadPromotions returns the promotions that are still in effect. It fails if the note is damaged.
func LoadPromotions(s *kafka.Snapshot) (Promotions, error) {
	var stored Promotions
	if _, err := s.Observers.ReadNote(promotionsNote, &stored); err != nil {
		return Promotions{}, err
	}
	return stored.inEffect(s, &s.Observers), nil
}

// TemporaryPolicies returns the keys of the policies that watch has turned on, and that no operator has set since.
// Without a readable note there are none, so that a policy stays on in case of doubt.
func TemporaryPolicies(s *kafka.Snapshot) []string {
	p, _ := LoadPromotions(s)
	return lo.Map(p.Policies, func(scope string, _ int) string { return kafka.SettingPromotion.Key(scope) })
}

// inEffect omits what the settings have undone. It also omits a list to which an operator has added other brokers,
// because that operator has chosen new roles.
func (p Promotions) inEffect(s *kafka.Snapshot, settings *kafka.Observers) (kept Promotions) {
	kept.Lists = lo.PickBy(p.Lists, func(scope string, before []int32) bool {
		list := settings.Own(scope).List
		return list.Stored && lo.Every(before, s.BrokersWhere(list.Value.Contains)) &&
			len(missingFrom(s, list.Value, before)) > 0
	})
	for _, scope := range p.Policies {
		if settings.Own(scope).Promotion == kafka.UnderMinISR {
			kept.Policies = append(kept.Policies, scope)
		}
	}
	return kept
}

// missingFrom returns those of the given brokers that are in the cluster, and are known not to be on the list.
func missingFrom(s *kafka.Snapshot, list kafka.ObserverList, brokers []int32) []int32 {
	return s.BrokersWhere(func(b kafka.Broker) bool { return slices.Contains(brokers, b.ID) && !list.MayContain(b) })
}

// UndoSteps returns the commands that undo the promotions.
func (p Promotions) UndoSteps(s *kafka.Snapshot) (steps []advice.Step) {
	add := func(scope string, step advice.Step) {
		if scope != kafka.ClusterDefault {
			step.Targets.Topics = []string{scope}
		}
		steps = append(steps, step)
	}
	for _, scope := range slices.Sorted(maps.Keys(p.Lists)) {
		promoted := missingFrom(s, s.Observers.ListOf(scope).Value, p.Lists[scope])
		add(scope, Request{Brokers: promoted}.Step(advice.Demote))
	}
	for _, scope := range p.Policies {
		add(scope, advice.Step{Kind: advice.SetPolicy, Targets: advice.Targets{Policy: "off"}})
	}
	return steps
}

// NotePromotion adds the note to the updates with which watch promotes a broker.
func NotePromotion(s *kafka.Snapshot, updates kafka.ConfigUpdates) {
	p, _ := LoadPromotions(s) // a damaged note must not prevent a promotion, and is replaced
	before := map[string][]int32{}
	for _, scope := range append(s.Observers.Overrides(), kafka.ClusterDefault) {
		if lo.HasKey(updates, kafka.SettingIDs.Key(scope)) {
			before[scope] = s.BrokersWhere(s.Observers.ListOf(scope).Value.Contains)
		}
		if lo.HasKey(updates, kafka.SettingPromotion.Key(scope)) {
			p.Policies = append(p.Policies, scope)
		}
	}
	p.Lists = lo.Assign(before, p.Lists)
	p.store(s, updates)
}

// ForgetUndonePromotions makes the updates also remove from the note what they undo. A policy that they set counts as
// the operator's, whatever its value.
func ForgetUndonePromotions(s *kafka.Snapshot, updates kafka.ConfigUpdates) {
	p, err := LoadPromotions(s)
	if err != nil || len(updates) == 0 || len(s.Observers.NoteConfigs(promotionsNote)) == 0 {
		return
	}
	p.Policies = slices.DeleteFunc(p.Policies, func(scope string) bool {
		return lo.HasKey(updates, kafka.SettingPromotion.Key(scope))
	})
	p.store(s, updates)
}

// store adds the note to the updates.
func (p Promotions) store(s *kafka.Snapshot, updates kafka.ConfigUpdates) {
	var content any
	p = p.inEffect(s, new(s.Observers.With(updates)))
	if len(p.Lists)+len(p.Policies) > 0 {
		content = p
	}
	addNote(s, updates, promotionsNote, content)
}
