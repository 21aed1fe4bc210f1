package kafka

import (
	"maps"
	"slices"
	"strings"

	"github.com/samber/lo"
)

// The observer list has a second place besides the cluster's configuration: the observer.ids file on each node. The
// minimal profile of the patch has only that file, and the full profile uses it while no default list is stored.

// FileKey stands for the observer.ids files in [ConfigUpdates], so that a plan describes a change of either place in
// the same way. Its value is a comma-separated list of broker IDs. Kafka cannot store it; see operate.Files.
const FileKey = "file:observer.ids"

// nodeStateKey selects the entries with a broker's profile and file; see ObserverState.describeNode.
const nodeStateKey = stateKey + ".node"

// nodeState is what a broker reports about its patch.
type nodeState struct {
	minimal bool
	// file is unknown if the broker has no observer.ids file.
	file Value[ObserverList]
}

func parseNodeState(entries map[string]string) nodeState {
	ids, hasFile := entries[nodeStateKey+".file"]
	return nodeState{
		minimal: entries[nodeStateKey+".profile"] == "minimal",
		file:    Value[ObserverList]{Value: NewObserverList(parseIDs(strings.Trim(ids, "[]")), nil), Known: hasFile},
	}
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
func (o *Observers) UsesFile() bool { return len(o.Files) > 0 && !o.defaults.List.Stored }

// FilesDiffer reports whether the observer.ids files are in use, and brokers have different lists.
func (o *Observers) FilesDiffer() bool {
	return o.UsesFile() && !lo.EveryBy(lo.Values(o.Files), o.defaultList.Value.Equal)
}

// BrokersByFile groups the brokers that have the same list in their observer.ids files.
func (o *Observers) BrokersByFile() [][]int32 {
	return lo.PartitionBy(slices.Sorted(maps.Keys(o.Files)), func(id int32) string { return o.Files[id].String() })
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
