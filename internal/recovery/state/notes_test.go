package state

import (
	"encoding/json"
	"reflect"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/cluster/kafka"
)

// The recovery state is stored as notes: JSON documents in the cluster's dynamic configuration. Before the state is
// stored, bind replaces topic names with references to topic IDs. resolve turns the references back into names.

// fill recursively gives every slice and map one element, and sets every string to the given text.
func fill(v reflect.Value, text string) {
	if !v.CanSet() {
		return
	}

	switch v.Kind() {
	case reflect.String:
		v.SetString(text)
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		fill(v.Index(0), text)
	case reflect.Map:
		key := reflect.New(v.Type().Key()).Elem()
		value := reflect.New(v.Type().Elem()).Elem()
		fill(key, text)
		fill(value, text)
		v.Set(reflect.MakeMap(v.Type()))
		v.SetMapIndex(key, value)
	case reflect.Struct:
		for i := range v.NumField() {
			fill(v.Field(i), text)
		}
	default:
	}
}

func digestsWithOrders(id byte) Topics {
	all := Topics{}
	all.Add(&kafka.Snapshot{Topics: []kafka.Topic{{Name: "orders", ID: [16]byte{id}}}})
	return all
}

func TestNoFieldAppliesToANewTopicOfTheSameName(t *testing.T) {
	var state State
	rewinds := &state.Rewinds
	fill(reflect.ValueOf(&state).Elem(), "orders")
	// Clear the fields whose strings are not topic names. A new field of State must either be added to this list, or be
	// handled by State.renamed.
	for _, field := range []any{
		&state.Phase, &state.Owner, &state.Exports, &state.Salvaged, &rewinds.Done,
		&rewinds.Undecided, &rewinds.Waiting, &state.TemporaryOverrides.Config, &state.TemporaryOverrides.Guards,
		&state.MaxLag, &state.Copies.Deferred,
	} {
		reflect.ValueOf(field).Elem().SetZero()
	}

	recreated := digestsWithOrders(2)
	loaded := recreated.resolve(digestsWithOrders(1).bind(&state))
	document, err := json.Marshal(loaded)
	require.NoError(t, err)
	assert.NotContains(t, string(document), "orders")

	assert.Equal(t, &state, digestsWithOrders(1).resolve(recreated.bind(loaded)),
		"the entries of a temporarily invisible topic must survive")
}
