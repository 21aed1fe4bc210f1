package kafka

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/advice"
)

// NotePrefix begins the keys of notes. A note is a JSON document that this tool stores in the cluster's default broker
// configuration, because cluster metadata is available even when no topic is.
const NotePrefix = observerPrefix + "note."

// NeedsFullPatch reports whether the configuration has any key that only the full profile knows.
func (o *Observers) NeedsFullPatch() bool {
	for key := range o.Configs {
		if key != SettingIDs.Key(ClusterDefault) && key != SettingPromotion.Key(ClusterDefault) && !noteKey.MatchString(key) {
			return true
		}
	}
	return false
}

// noteChunk keeps each value of a note below the protocol's limit of 32,767 bytes.
const noteChunk = 30_000

var noteKey = regexp.MustCompile(`^observer\.note\.[\w.-]+$`)

// ChunkKey returns the cluster default that stores one part of a note.
func ChunkKey(name string, chunk int) string { return NotePrefix + name + "." + strconv.Itoa(chunk) }

// isToolState reports whether a key stores a note or a truncation approval. Neither changes the role of a replica.
func isToolState(key string) bool { return noteKey.MatchString(key) || approvalKey.MatchString(key) }

// SameSettings reports whether two versions of [Observers.Configs] differ at most in their notes and approvals.
func SameSettings(a, b map[string]string) bool {
	isSetting := func(key, _ string) bool { return !isToolState(key) }
	return maps.Equal(lo.PickBy(a, isSetting), lo.PickBy(b, isSetting))
}

// NoteConfigs returns the cluster defaults that store a note, whether or not it can be read.
func (o *Observers) NoteConfigs(name string) map[string]string {
	prefix := NotePrefix + name + "."
	return lo.PickBy(o.Configs, func(key, _ string) bool { return strings.HasPrefix(key, prefix) })
}

// noteText joins observer.note.NAME.0, .1 and so on.
func (o *Observers) noteText(name string) string {
	var text strings.Builder
	for chunk := 0; o.Configs[ChunkKey(name, chunk)] != ""; chunk++ {
		text.WriteString(o.Configs[ChunkKey(name, chunk)])
	}
	return text.String()
}

// ReadNote decodes a note into v, and reports whether the note exists. Anybody with ALTER_CONFIGS on the cluster can
// write a note, so v should have a method "Validate() error", which ReadNote calls. Every error is a [NoteError].
func (o *Observers) ReadNote(name string, v any) (bool, error) {
	if len(o.NoteConfigs(name)) == 0 {
		return false, nil
	}
	if err := decodeNote(o.noteText(name), v); err != nil {
		return true, advice.Errorf("%w. Use the version that wrote it, or else delete it with %s",
			&NoteError{Name: name, Cause: err}, o.ForgetStep(name))
	}
	return true, nil
}

// ForgetStep returns the step that deletes a note which is damaged or no longer wanted. Only the full profile can close
// its recovery, even after a change of profile.
func (o *Observers) ForgetStep(name string) advice.Step {
	if o.minimal && name != RecoveryNote && name != FailoversNote {
		return advice.Step{Kind: advice.ResetInvalid}
	}
	return advice.ForgetStep(name)
}

func decodeNote(text string, v any) error {
	if text == "" {
		return errors.New("it is empty or missing")
	}

	document, err := unpackNote(text)
	if err != nil {
		return err
	}
	if err := DecodeStrictly(document, v); err != nil {
		return err
	}
	return validateNote(v)
}

func validateNote(v any) error {
	if note, ok := v.(interface{ Validate() error }); ok {
		return note.Validate()
	}
	return nil
}

// encodeNote returns the text that stores v. If the stored text already has the same content, encodeNote returns it
// unchanged, because another build of this tool may compress the same content to different bytes.
func encodeNote(stored string, v any) (string, error) {
	if err := validateNote(v); err != nil { // a later run could not read an invalid note
		return "", err
	}

	document, err := json.Marshal(v)
	if err != nil {
		return "", err
	}
	if current, err := unpackNote(stored); err == nil && bytes.Equal(current, document) {
		return stored, nil
	}
	return packNote(document)
}

// NoteUpdates returns the updates that replace a note with the JSON of v, or delete it if v is nil. The updates include
// unchanged chunks, so that the note is consistent even if another process has changed it since it was read.
func (o *Observers) NoteUpdates(name string, v any) (ConfigUpdates, error) {
	updates := ConfigUpdates{}
	for key := range o.NoteConfigs(name) {
		updates[key] = nil
	}
	if v == nil {
		return updates, nil
	}

	text, err := encodeNote(o.noteText(name), v)
	if err != nil {
		return nil, fmt.Errorf("encode the note %q: %w", name, err)
	}

	chunk := 0
	for ; text != ""; chunk++ {
		end := min(noteChunk, len(text))
		for end < len(text) && !utf8.RuneStart(text[end]) {
			end--
		}
		value := text[:end]
		updates[ChunkKey(name, chunk)] = &value
		text = text[end:]
	}
	// Readers stop at the first missing chunk. Delete the next key, in case another process has stored a longer note.
	updates[ChunkKey(name, chunk)] = nil
	return updates, nil
}

// ReadObservers returns one broker's view of the observer configuration, which includes the notes.
//
// It needs DESCRIBE_CONFIGS on the cluster.
func (c *Client) ReadObservers(ctx context.Context, broker int32, zooKeeper bool) (Observers, error) {
	ctx, cancel := context.WithTimeout(ctx, c.settings.Timeouts.request())
	defer cancel()
	view := c.observerView(ctx, broker, false)
	return ParseObservers(view.config, zooKeeper), view.err
}
