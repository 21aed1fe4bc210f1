package kafka

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/samber/lo"

	"observer-patch/internal/textutil"
)

// The observer list has a second place besides the cluster's configuration: the observer.ids file on each node. It
// applies while no default list is stored.

// FileKey stands for the observer.ids files in [ConfigUpdates], so that a plan describes a change of either place in
// the same way. Its value is a comma-separated list of broker IDs. Kafka cannot store it; see operate.Files.
const FileKey = "file:observer.ids"

// nodeStateKey selects the entries with a broker's profile and file; see ObserverState.describeNode.
const nodeStateKey = stateKey + ".node"

// nodeState is what a broker reports about its patch.
type nodeState struct {
	patched, minimal bool
	guarded          Value[bool]
	// file is unknown if the broker has no observer.ids file.
	file Value[ObserverList]
	// problem is why the broker cannot read that file, or empty.
	problem string
}

func parseNodeState(entries map[string]string) nodeState {
	ids, hasFile := entries[nodeStateKey+".file"]
	guarded, reportsGuard := entries[nodeStateKey+".guarded"]
	return nodeState{
		guarded: Value[bool]{Value: guarded == "true", Known: reportsGuard},
		patched: len(entries) > 0,
		minimal: entries[nodeStateKey+".profile"] == "minimal",
		file:    Value[ObserverList]{Value: NewObserverList(parseIDs(strings.Trim(ids, "[]")), nil), Known: hasFile},
		problem: textutil.Sanitize(entries[nodeStateKey+".problem"]),
	}
}

// withNodes returns the configuration with the observer.ids files that the brokers report, if any of them uses one.
func (o Observers) withNodes(views []observerView) Observers {
	files, problems := map[int32]ObserverList{}, map[int32]string{}
	for _, view := range views {
		if view.patched {
			files[view.broker] = view.file.Value
		}
		if view.problem != "" {
			problems[view.broker] = view.problem
		}
	}

	o.patched = slices.Sorted(maps.Keys(files))
	o.minimal = !slices.ContainsFunc(views, func(view observerView) bool { return !view.minimal })
	usesFile := func(view observerView) bool { return view.file.Known }
	if len(problems) == 0 && !slices.ContainsFunc(views, usesFile) {
		return o
	}
	o.FileProblems = problems
	return o.WithFiles(files)
}

// WithFiles returns the configuration with the given observer.ids files, by broker.
func (o Observers) WithFiles(files map[int32]ObserverList) Observers {
	o.Files = files
	o.defaultList = o.defaults.List
	if !o.defaultList.Stored {
		ids := lo.FlatMap(lo.Values(files), func(l ObserverList, _ int) []int32 { return l.IDs })
		o.defaultList.Value = NewObserverList(ids, nil)
	}
	return o
}

// UsesFile reports whether the default list comes from the observer.ids files. If they differ, the default list has
// every broker that any of them lists.
func (o *Observers) UsesFile() bool {
	return len(o.Files) > 0 && !o.defaults.List.Stored && o.Invalid[SettingIDs.Key(ClusterDefault)] == ""
}

// ExpectingFiles returns the configuration for an operator who is about to write the observer.ids files. If the cluster
// has no list yet, the missing files count as empty ones.
func (o *Observers) ExpectingFiles() Observers {
	if o.Unknown || o.HasList(ClusterDefault) {
		return *o
	}
	return o.With(FileUpdates(ObserverList{}))
}

// FilesDiffer reports whether the observer.ids files are in use, and brokers have different lists.
func (o *Observers) FilesDiffer() bool {
	return o.UsesFile() && !lo.EveryBy(lo.Values(o.Files), o.defaultList.Value.Equal)
}

// Value returns the present value of a key of [ConfigUpdates], or "" if it has none.
func (o *Observers) Value(key string) string {
	if key == FileKey {
		return o.defaultList.Value.joinIDs(",")
	}
	return o.Configs[key]
}

// HasList reports whether the topic has an observer list, even an empty one, in either place.
func (o *Observers) HasList(topic string) bool { return o.ListOf(topic).Stored || o.UsesFile() }

// Disputed returns the brokers that only some of the observer.ids files list, if those files are in use.
func (o *Observers) Disputed() []int32 {
	return lo.Filter(o.defaultList.Value.IDs, func(id int32, _ int) bool {
		omits := func(file ObserverList) bool { return !slices.Contains(file.IDs, id) }
		return o.UsesFile() && slices.ContainsFunc(lo.Values(o.Files), omits)
	})
}

// DescribeFiles returns a sentence for each list that brokers have in their observer.ids files.
func (o *Observers) DescribeFiles() []string {
	alike := lo.PartitionBy(slices.Sorted(maps.Keys(o.Files)), func(id int32) string { return o.Files[id].String() })
	return lo.Map(alike, func(brokers []int32, _ int) string {
		return fmt.Sprintf("The observer.ids file of %s lists: %s.", textutil.Brokers(brokers), o.Files[brokers[0]])
	})
}

// DescribeFileProblems returns a sentence for each distinct problem in [Observers.FileProblems].
func (o *Observers) DescribeFileProblems() []string {
	alike := lo.PartitionBy(slices.Sorted(maps.Keys(o.FileProblems)), func(id int32) string { return o.FileProblems[id] })
	return lo.Map(alike, func(brokers []int32, _ int) string {
		return fmt.Sprintf("The observer.ids file of %s cannot be read: %s.",
			textutil.Brokers(brokers), o.FileProblems[brokers[0]])
	})
}

// FileUpdates returns the updates that write list to the observer.ids files.
func FileUpdates(list ObserverList) ConfigUpdates {
	return ConfigUpdates{FileKey: new(list.joinIDs(","))}
}

// File returns the list that the updates write to the observer.ids files, if any.
func (u ConfigUpdates) File() (list ObserverList, found bool) {
	return NewObserverList(parseIDs(lo.FromPtr(u[FileKey])), nil), u[FileKey] != nil
}

// Defaults returns the updates to the cluster's configuration.
func (u ConfigUpdates) Defaults() ConfigUpdates {
	return lo.PickBy(u, func(key string, _ *string) bool { return key != FileKey })
}

// IsOnlyFile reports whether the updates change the observer.ids files and nothing else, so that they need no ACL.
func (u ConfigUpdates) IsOnlyFile() bool { return len(u) == 1 && u[FileKey] != nil }
