package layout

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/samber/lo"

	"observer-patch/internal/textutil"
)

// MaxFileBytes limits a [File]. It is enough for a million assignments.
const MaxFileBytes = 256 << 20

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
	Topic     string  `json:"topic"`
	Partition int32   `json:"partition"`
	Replicas  []int32 `json:"replicas"`
	// Observers repeats which of the replicas are on the observer list, as the files of multi-region clusters do. It is
	// nil if the file does not say.
	Observers []int32  `json:"observers,omitempty"`
	LogDirs   []string `json:"log_dirs,omitempty"`
}

// String returns the partition name, such as "orders-0".
func (a Assignment) String() string { return fmt.Sprintf("%s-%d", a.Topic, a.Partition) }

// ParseFile decodes and validates a JSON file. Unknown fields are errors, so that no misspelled constraint is ignored.
func ParseFile(text []byte) (*File, error) {
	if err := checkSyntax(text); err != nil {
		return nil, err
	}

	var f File
	written := struct {
		*File
		Partitions []json.RawMessage `json:"partitions"`
		Replicas   []json.RawMessage `json:"replicas"`
		Observers  []json.RawMessage `json:"observers"`
	}{File: &f}
	if err := decodeStrictly(text, &written); err != nil {
		if offset, found := locate(text, err); found {
			return nil, fmt.Errorf("line %d: %s", textutil.LineAt(text, offset), describe(err))
		}
		return nil, errors.New(describe(err))
	}

	var err, observersErr error
	switch {
	case len(written.Partitions) > 0 && len(written.Replicas)+len(written.Observers) > 0:
		return nil, errors.New(`"partitions" and placement constraints belong in different files`)
	case len(written.Partitions) > 0:
		f.Partitions, err = parseEach(text, written.Partitions, newAssignmentParser())
	case len(written.Replicas) > 0:
		f.Replicas, err = parseEach(text, written.Replicas, parseConstraint)
		f.Observers, observersErr = parseEach(text, written.Observers, parseConstraint)
	default:
		err = errors.New(`expected "partitions" (as for kafka-reassign-partitions) or "replicas" (placement constraints)`)
	}
	return &f, cmp.Or(err, observersErr)
}

// checkSyntax also refuses a repeated key, of which the decoder would silently use the last.
func checkSyntax(text []byte) error {
	if syntax, ok := errors.AsType[*json.SyntaxError](json.Unmarshal(text, new(json.RawMessage))); ok {
		at := max(int(syntax.Offset)-1, 0)
		if r, _ := utf8.DecodeRune(text[at:]); r > unicode.MaxASCII && r != utf8.RuneError {
			return fmt.Errorf("line %d: unexpected %q; use plain quotes and spaces", textutil.LineAt(text, at), r)
		}
		return fmt.Errorf("line %d: %w", textutil.LineAt(text, at), syntax)
	}

	var open [][]string // the keys of each object that has not ended
	for decoder := json.NewDecoder(bytes.NewReader(text)); ; {
		token, err := decoder.Token()
		if err != nil {
			return nil // the end of the text, which is valid
		}
		at := int(decoder.InputOffset())
		switch name, isString := token.(string); {
		case token == json.Delim('{'):
			open = append(open, nil)
		case token == json.Delim('}'):
			open = open[:len(open)-1]
		case isString && bytes.HasPrefix(bytes.TrimLeft(text[at:], " \t\r\n"), []byte(":")) && knownField.MatchString(name):
			keys := &open[len(open)-1]
			if slices.Contains(*keys, strings.ToLower(name)) {
				return fmt.Errorf("line %d: %q is repeated; merge the two", textutil.LineAt(text, at), name)
			}
			*keys = append(*keys, strings.ToLower(name))
		}
	}
}

func decodeStrictly(text []byte, into any) error {
	dec := json.NewDecoder(bytes.NewReader(text))
	dec.DisallowUnknownFields()
	return dec.Decode(into)
}

var (
	field      = regexp.MustCompile(`"([^"]*)"\s*:`)
	knownField = regexp.MustCompile(`(?i)^(version|partitions?|replicas|observers|observerPromotionPolicy|count|` +
		`constraints|rack|topic|log_dirs)$`)
)

// locate returns the offset of a decoding error. The decoder has none for an unknown field.
func locate(text []byte, err error) (offset int, found bool) {
	if mismatch, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		return int(mismatch.Offset), true
	}
	for _, at := range field.FindAllSubmatchIndex(text, -1) {
		if !knownField.Match(text[at[2]:at[3]]) {
			return at[0], true
		}
	}
	return 0, false
}

// describe formats a decoding error without the names of Go's types.
func describe(err error) string {
	if mismatch, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		name := mismatch.Field[strings.LastIndex(mismatch.Field, ".")+1:]
		return fmt.Sprintf("unexpected %s in %q", mismatch.Value, cmp.Or(name, "the file"))
	}
	return strings.TrimPrefix(err.Error(), "json: ")
}

// parseEach parses the entries of a list, which are parts of text.
func parseEach[T any](text []byte, entries []json.RawMessage, parse func([]byte) (T, error)) (all []T, err error) {
	end := 0
	for _, entry := range entries {
		start := end + bytes.Index(text[end:], entry)
		end = start + len(entry)

		parsed, err := parse(entry)
		if err != nil {
			return nil, fmt.Errorf("line %d: %s", textutil.LineAt(text, start), describe(err))
		}
		all = append(all, parsed)
	}
	return all, nil
}

func parseConstraint(entry []byte) (c Constraint, err error) {
	var written struct{ Constraints map[string]any }
	if err := cmp.Or(decodeStrictly(entry, &c), json.Unmarshal(entry, &written)); err != nil {
		return c, err
	}

	switch {
	case c.Count < 1:
		return c, fmt.Errorf(`each constraint needs a "count" of 1 or more, but this has none, or count %d`, c.Count)
	case len(written.Constraints) > 0 && c.Constraints.Rack == "":
		return c, errors.New(`"rack" is empty; name a rack, or remove "constraints" to allow any`)
	}
	return c, nil
}

// newAssignmentParser returns a parser that also refuses a partition that it has seen before.
func newAssignmentParser() func([]byte) (Assignment, error) {
	seen := map[string]bool{}
	return func(entry []byte) (Assignment, error) {
		a, err := parseAssignment(entry)
		if err == nil && seen[a.String()] {
			err = fmt.Errorf("%s is listed twice", a)
		}
		seen[a.String()] = true
		return a, err
	}
}

func parseAssignment(entry []byte) (a Assignment, err error) {
	// The decoder would take a missing number, or null, for 0.
	written := struct {
		*Assignment
		Partition *int32   `json:"partition"`
		Replicas  []*int32 `json:"replicas"`
		Observers []*int32 `json:"observers"`
	}{Assignment: &a}
	if err := decodeStrictly(entry, &written); err != nil {
		return a, err
	}
	if a.Topic == "" || written.Partition == nil || *written.Partition < 0 {
		return a, errors.New(`expected a topic in "topic", and a number from 0 in "partition"`)
	}

	a.Partition = *written.Partition
	if slices.Contains(slices.Concat(written.Replicas, written.Observers), nil) {
		return a, fmt.Errorf("%s: a list of brokers contains null", a)
	}
	broker := func(id *int32, _ int) int32 { return *id }
	a.Replicas = lo.Map(written.Replicas, broker)
	if written.Observers != nil {
		a.Observers = lo.Map(written.Observers, broker)
	}

	sorted := slices.Sorted(slices.Values(a.Replicas))
	switch {
	case len(sorted) == 0 || sorted[0] < 0 || len(slices.Compact(sorted)) < len(a.Replicas):
		return a, fmt.Errorf("%s: replicas %v: expected ids of different brokers", a, a.Replicas)
	case slices.ContainsFunc(a.LogDirs, func(dir string) bool { return dir != "any" }):
		return a, fmt.Errorf(
			"%s: log_dirs %q: only \"any\" is supported; move logs between disks with kafka-reassign-partitions", a, a.LogDirs)
	}
	return a, nil
}
