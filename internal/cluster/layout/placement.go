package layout

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
)

// File is the input of the reassign command, in one of two JSON formats. The format of kafka-reassign-partitions sets
// Partitions. The placement constraints of multi-region clusters set Replicas and Observers.
type File struct {
	Version    int          `json:"version"`
	Partitions []Assignment `json:"partitions,omitempty"`
	Replicas   []Constraint `json:"replicas,omitempty"`
	Observers  []Constraint `json:"observers,omitempty"`
	// ObserverPromotionPolicy is under-min-isr, under-replicated or leader-is-observer.
	ObserverPromotionPolicy string `json:"observerPromotionPolicy,omitempty"`
}

// Shape returns the shape that the file's constraints ask for.
func (f *File) Shape() Shape { return Shape{Replicas: f.Replicas, Observers: f.Observers, Exact: true} }

// Assignment lists the brokers of a partition, the preferred leader first.
type Assignment struct {
	Topic     string   `json:"topic"`
	Partition int32    `json:"partition"`
	Replicas  []int32  `json:"replicas"`
	LogDirs   []string `json:"log_dirs,omitempty"`
}

// String returns the partition name, such as "orders-0".
func (a Assignment) String() string { return fmt.Sprintf("%s-%d", a.Topic, a.Partition) }

// ParseFile decodes and validates a JSON file. Unknown fields are errors, so that no misspelled constraint is ignored.
func ParseFile(text []byte) (*File, error) {
	var f File
	dec := json.NewDecoder(bytes.NewReader(text))
	dec.DisallowUnknownFields()
	if err := decodeOnlyObject(dec, &f); err != nil {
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

// decodeOnlyObject decodes one JSON object, and fails if anything follows it.
func decodeOnlyObject(dec *json.Decoder, f *File) error {
	if err := dec.Decode(f); err != nil {
		return err
	}
	if _, err := dec.Token(); !errors.Is(err, io.EOF) {
		return errors.New("expected one JSON object")
	}
	return nil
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
