package operate

import (
	"maps"
	"slices"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/kafka"
)

const promotionsNote = "promotions"

// Promotions is the note with the promotion policies that watch has turned on, and that nobody has set since. It is
// stored in the same request as each of them, so it survives the loss of watch's own state. Without it, a temporary
// policy would look like the operator's choice.
type Promotions struct {
	// Policies lists their scopes. A scope is a topic name or [kafka.ClusterDefault].
	Policies []string `json:"policies,omitempty"`
}

// LoadPromotions returns the promotions that are still in effect. It fails if the note is damaged.
func LoadPromotions(s *kafka.Snapshot) (Promotions, error) {
	var p Promotions
	if _, err := s.Observers.ReadNote(promotionsNote, &p); err != nil {
		return Promotions{}, err
	}
	p.Policies = slices.DeleteFunc(p.Policies, func(scope string) bool {
		return s.Observers.Own(scope).Promotion != kafka.UnderMinISR
	})
	return p, nil
}

// TemporaryPolicies returns the scopes of [LoadPromotions]. Without a readable note there are none, so that a policy
// stays on in case of doubt.
func TemporaryPolicies(s *kafka.Snapshot) []string {
	p, _ := LoadPromotions(s)
	return p.Policies
}

// NotePromotion adds the note to the updates with which watch turns the policy on in the scopes. It replaces a damaged
// note, which must not prevent a promotion.
func NotePromotion(s *kafka.Snapshot, updates kafka.ConfigUpdates, scopes []string) {
	storePromotions(s, updates, lo.Union(TemporaryPolicies(s), scopes))
}

// ForgetUndonePromotions makes the updates also remove the policies that they set from the note. Such a policy is no
// longer temporary, whatever its value.
func ForgetUndonePromotions(s *kafka.Snapshot, updates kafka.ConfigUpdates) {
	p, err := LoadPromotions(s)
	if err != nil || len(updates) == 0 || len(s.Observers.NoteConfigs(promotionsNote)) == 0 {
		return
	}
	storePromotions(s, updates, slices.DeleteFunc(p.Policies, func(scope string) bool {
		return lo.HasKey(updates, kafka.SettingPromotion.Key(scope))
	}))
}

func storePromotions(s *kafka.Snapshot, updates kafka.ConfigUpdates, scopes []string) {
	var content any
	if len(scopes) > 0 {
		content = Promotions{Policies: slices.Sorted(slices.Values(scopes))}
	}
	addNote(s, updates, promotionsNote, content)
}

// addNote adds a note to the updates. It omits a note that does not fit, because the change of roles matters more.
func addNote(s *kafka.Snapshot, updates kafka.ConfigUpdates, name string, content any) {
	note, err := s.Observers.NoteUpdates(name, content)
	if err == nil && !s.Observers.Reflects(note) && s.Observers.CheckCapacity(lo.Assign(updates, note)) == nil {
		maps.Copy(updates, note)
	}
}
