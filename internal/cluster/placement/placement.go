// Package placement parses reassignment files and solves rack placement constraints.
package placement

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
)

// File is one of two documents: the JSON of kafka-reassign-partitions, which has Partitions, or the placement
// constraints of multi-region clusters, which have Replicas and Observers.
type File struct {
	Version    int          `json:"version"`
	Partitions []Assignment `json:"partitions,omitempty"`
	Replicas   []Constraint `json:"replicas,omitempty"`
	Observers  []Constraint `json:"observers,omitempty"`
	// ObserverPromotionPolicy has no effect: 'observer-patch auto' sets the policy.
	ObserverPromotionPolicy string `json:"observerPromotionPolicy,omitempty"`
}

// Assignment lists the brokers of a partition, the preferred leader first.
type Assignment struct {
	Topic     string   `json:"topic"`
	Partition int32    `json:"partition"`
	Replicas  []int32  `json:"replicas"`
	LogDirs   []string `json:"log_dirs,omitempty"`
}

// String returns the partition name, such as "orders-0".
func (a Assignment) String() string { return fmt.Sprintf("%s-%d", a.Topic, a.Partition) }

// Constraint requires Count replicas in a rack. An empty rack matches any.
type Constraint struct {
	Count       int `json:"count"`
	Constraints struct {
		Rack string `json:"rack"`
	} `json:"constraints"`
}

// Parse decodes and validates a JSON file. Unknown fields are errors, so that no misspelled constraint is ignored.
func Parse(text []byte) (*File, error) {
	var f File
	dec := json.NewDecoder(bytes.NewReader(text))
	dec.DisallowUnknownFields()
	err := dec.Decode(&f)
	if err == nil {
		if _, end := dec.Token(); !errors.Is(end, io.EOF) {
			err = errors.New("expected one JSON object")
		}
	}
	if err != nil {
		line := 1 + bytes.Count(text[:min(dec.InputOffset(), int64(len(text)))], []byte("\n"))
		return nil, fmt.Errorf("line %d: %s", line, strings.TrimPrefix(err.Error(), "json: "))
	}
	if len(f.Partitions) > 0 {
		return &f, f.checkPartitions()
	}
	if len(f.Replicas) == 0 {
		return nil, errors.New(
			`expected "partitions" (as for kafka-reassign-partitions) or "replicas" (placement constraints)`)
	}
	for _, c := range slices.Concat(f.Replicas, f.Observers) {
		if c.Count < 1 {
			return nil, fmt.Errorf("count %d: expected 1 or more", c.Count)
		}
	}
	return &f, nil
}

func (f *File) checkPartitions() error {
	if len(f.Replicas)+len(f.Observers) > 0 {
		return errors.New(`"partitions" and placement constraints belong in different files`)
	}
	seen := map[string]bool{}
	for _, a := range f.Partitions {
		sorted := slices.Sorted(slices.Values(a.Replicas))
		switch {
		case a.Topic == "" || a.Partition < 0:
			return fmt.Errorf("partition %q: expected a topic and a number", a)
		case seen[a.String()]:
			return fmt.Errorf("%s is listed twice", a)
		case len(sorted) == 0 || sorted[0] < 0 || len(slices.Compact(sorted)) < len(a.Replicas):
			return fmt.Errorf("%s: replicas %v: expected ids of different brokers", a, a.Replicas)
		case slices.ContainsFunc(a.LogDirs, func(dir string) bool { return dir != "any" }):
			return fmt.Errorf(
				"%s: log_dirs %q: only \"any\" is supported; move logs between disks with kafka-reassign-partitions", a, a.LogDirs)
		}
		seen[a.String()] = true
	}
	return nil
}

// Broker is a broker that can hold replicas.
type Broker struct {
	ID       int32
	Rack     string
	Observer bool
	// Replicas is the broker's replica count. New replicas go to the least loaded brokers.
	Replicas int
}

// Assign returns an assignment that satisfies the constraints, with observers last. It retains as many current replicas
// as possible, in order, and updates the counts in brokers. It fails if a rack has too few brokers.
func (f *File) Assign(current []int32, brokers []Broker) ([]int32, error) {
	replicas, err := choose(f.Replicas, current, brokers, false)
	if err != nil {
		return nil, err
	}
	observers, err := choose(f.Observers, current, brokers, true)
	if err != nil {
		return nil, err
	}
	to := append(replicas, observers...)
	for i, b := range brokers {
		if slices.Contains(to, b.ID) {
			brokers[i].Replicas++
		}
		if slices.Contains(current, b.ID) {
			brokers[i].Replicas--
		}
	}
	return to, nil
}

// choose picks brokers for each constraint, preferring current replicas and then the least loaded.
func choose(constraints []Constraint, current []int32, brokers []Broker, observers bool) ([]int32, error) {
	position := func(id int32) int {
		if i := slices.Index(current, id); i >= 0 {
			return i
		}
		return len(current)
	}
	free := slices.DeleteFunc(slices.Clone(brokers), func(b Broker) bool { return b.Observer != observers })
	slices.SortStableFunc(free, func(a, b Broker) int {
		return cmp.Or(cmp.Compare(position(a.ID), position(b.ID)), cmp.Compare(a.Replicas, b.Replicas),
			cmp.Compare(a.ID, b.ID))
	})
	// Constraints without a rack are satisfied last.
	ordered := slices.Clone(constraints)
	slices.SortStableFunc(ordered, func(a, b Constraint) int {
		return cmp.Compare(b.Constraints.Rack, a.Constraints.Rack)
	})
	var out []int32
	for _, c := range ordered {
		rack, left := c.Constraints.Rack, c.Count
		free = slices.DeleteFunc(free, func(b Broker) bool {
			if left == 0 || rack != "" && b.Rack != rack {
				return false
			}
			left--
			out = append(out, b.ID)
			return true
		})
		if left > 0 {
			return nil, shortage(rack, c.Count, c.Count-left, observers)
		}
	}
	slices.SortStableFunc(out, func(a, b int32) int { return cmp.Compare(position(a), position(b)) })
	return out, nil
}

func shortage(rack string, want, have int, observers bool) error {
	where, kind, hint := "the cluster", "brokers that are not observers", ""
	if rack != "" {
		where = fmt.Sprintf("rack %q", rack)
	}
	if observers {
		kind, hint = "observers", "; make brokers observers with 'observer-patch demote'"
	}
	return fmt.Errorf("%s needs %d running %s, and has %d%s", where, want, kind, have, hint)
}
