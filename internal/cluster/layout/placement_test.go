package layout

import (
	"encoding/json"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

const threeAndOne = `{"version":2, "replicas":[{"count":1,"constraints":{"rack":"a"}},
  {"count":1,"constraints":{"rack":"b"}},{"count":1,"constraints":{"rack":"c"}}],
  "observers":[{"count":1,"constraints":{"rack":"r"}}], "observerPromotionPolicy":"under-min-isr"}`

func parse(t *testing.T, text string) Shape {
	t.Helper()
	f, err := ParseFile([]byte(text))
	require.NoError(t, err)
	return f.Shape()
}

// assignments returns a file whose second entry, on line 3, has the given fields besides its topic.
func assignments(fields string) string {
	return `{"partitions":[
		{"topic":"t","partition":0,"replicas":[1]},
		{"topic":"t",` + fields + `}]}`
}

func TestParseErrors(t *testing.T) {
	tests := []struct {
		name string
		text string
		want string
	}{
		{name: "an empty file", text: ``, want: "line 1: unexpected end"},
		{name: "neither kind of document", text: `{"version":1}`, want: `expected "partitions"`},
		{name: "a misspelled field", text: "{\n\"version\":1,\n\"replica\":[]}", want: `line 3: unknown field "replica"`},
		{name: "trailing data", text: `{"replicas":[{"count":1}]} 1`, want: "after top-level value"},
		{name: "a trailing comma", text: "{\"partitions\":[\n{},\n{},\n]}", want: "line 4: invalid character ']'"},
		{name: "a quoted number", text: "{\n\"version\":\"1\"}", want: `line 2: unexpected string in "version"`},
		{name: "a list instead of an object", text: `[]`, want: "unexpected array"},
		{name: "no partition", text: assignments(`"replicas":[1]`), want: "line 3: expected a topic"},
		{name: "a null partition", text: assignments(`"partition":null,"replicas":[1]`), want: "line 3: expected a topic"},
		{name: "a quoted partition", text: assignments(`"partition":"1"`), want: `line 3: unexpected string in "partition"`},
		{name: "a null broker", text: assignments(`"partition":1,"replicas":[1,null]`), want: "line 3: t-1"},
		{name: "a misspelled field of an entry", text: assignments(`"partiton":1`), want: `line 3: unknown field "partiton"`},
		{name: "a null observer", text: assignments(`"partition":1,"replicas":[1],"observers":[null]`), want: "line 3: t-1"},
		{name: "a repeated key", text: assignments(`"partition":1,"Partition" :2`), want: `line 3: "Partition" is repeated`},
		{name: "two lists", text: "{\"partitions\":[{}],\n\"partitions\":[]}", want: `line 2: "partitions" is repeated`},
		{name: "typographic quotes", text: "{\n“version”:1}", want: "line 2: unexpected '“'"},
		{name: "a misplaced rack", text: "{\"replicas\":[\n{\"count\":1,\"rack\":\"a\"}]}", want: "line 2: unknown field"},
		{name: "a null rack", text: `{"replicas":[{"count":1,"constraints":{"rack":null}}]}`, want: `"rack" is empty`},
		{name: "no count", text: `{"replicas":[{"constraints":{"rack":"a"}}]}`, want: `needs a "count"`},
		{name: "no replicas", text: `{"replicas":[{"count":0}]}`, want: "count 0"},
		{
			name: "an unsupported constraint",
			text: `{"replicas":[{"count":1,"constraints":{"zone":"a"}}]}`,
			want: `unknown field "zone"`,
		},
		{
			name: "both kinds of document",
			text: `{"replicas":[{"count":1}],"partitions":[{"topic":"t","partition":0,"replicas":[1]}]}`,
			want: "different files",
		},
		{name: "no topic", text: `{"partitions":[{"partition":0,"replicas":[1]}]}`, want: "expected a topic"},
		{
			name: "a negative partition",
			text: `{"partitions":[{"topic":"t","partition":-1,"replicas":[1]}]}`,
			want: "expected a topic",
		},
		{name: "no brokers", text: `{"partitions":[{"topic":"t","partition":0}]}`, want: "t-0: replicas []"},
		{
			name: "a repeated broker",
			text: `{"partitions":[{"topic":"t","partition":0,"replicas":[1,2,1]}]}`,
			want: "different brokers",
		},
		{
			name: "a negative broker",
			text: `{"partitions":[{"topic":"t","partition":0,"replicas":[-1]}]}`,
			want: "different brokers",
		},
		{
			name: "a log directory",
			text: `{"partitions":[{"topic":"t","partition":0,"replicas":[1],"log_dirs":["/data"]}]}`,
			want: "only \"any\"",
		},
		{
			name: "a repeated partition",
			text: assignments(`"partition":0,"replicas":[2]`),
			want: "t-0 is listed twice",
		},
		{
			name: "an id beyond 32 bits",
			text: `{"partitions":[{"topic":"t","partition":0,"replicas":[4294967297]}]}`,
			want: "4294967297",
		},
		{
			name: "observers beside assignments",
			text: `{"partitions":[{"topic":"t","partition":0,"replicas":[1]}],"observers":[{"count":1}]}`,
			want: "different files",
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			_, err := ParseFile([]byte(test.text))
			assert.ErrorContains(t, err, test.want)
		})
	}
}

func FuzzParse(f *testing.F) {
	f.Add([]byte(threeAndOne))
	f.Add([]byte(`{"version":1,"partitions":[{"topic":"t","partition":0,"replicas":[1,2],"log_dirs":["any","any"]}]}`))
	f.Fuzz(func(t *testing.T, text []byte) {
		file, err := ParseFile(text)
		if err != nil {
			return
		}
		written, err := json.Marshal(file)
		require.NoError(t, err)
		_, err = ParseFile(written)
		require.NoError(t, err)
	})
}

func brokers() Pool {
	pool := Pool{
		{ID: 1, Rack: "a"}, {ID: 2, Rack: "b"}, {ID: 3, Rack: "c"}, {ID: 4, Rack: "r", Observer: true}, {ID: 5, Rack: "a"},
		{ID: 6, Rack: "r", Observer: true},
	}
	for i := range pool {
		pool[i].Load = &Usage{}
	}
	return pool
}

func TestAssign(t *testing.T) {
	tests := []struct {
		name string
		from []int32
		to   []int32
	}{
		{name: "nothing to do", from: []int32{2, 3, 1, 4}, to: []int32{2, 3, 1, 4}},
		{name: "observers go last", from: []int32{4, 1, 2, 3}, to: []int32{1, 2, 3, 4}},
		{name: "an observer is missing", from: []int32{3, 1, 2}, to: []int32{3, 1, 2, 4}},
		{name: "the present broker stays", from: []int32{2, 5, 3}, to: []int32{2, 5, 3, 4}},
		{name: "a replica on an observer", from: []int32{1, 4, 2}, to: []int32{1, 2, 3, 4}},
		{name: "two full replicas share a rack", from: []int32{5, 1, 2, 6}, to: []int32{5, 2, 3, 6}},
		{name: "two observers", from: []int32{1, 2, 3, 6, 4}, to: []int32{1, 2, 3, 6}},
		{name: "a broker that has left", from: []int32{9, 2, 3, 4}, to: []int32{2, 3, 1, 4}},
	}
	for _, c := range tests {
		t.Run(c.name, func(t *testing.T) {
			got, err := brokers().Assign(c.from, parse(t, threeAndOne))
			require.NoError(t, err)
			assert.Equal(t, c.to, got)
		})
	}
	_, err := brokers().Assign(nil, parse(t, `{"replicas":[{"count":2,"constraints":{"rack":"b"}}]}`))
	assert.EqualError(t, err, `rack "b" needs 1 more online broker for full replicas`)
	_, err = brokers().Assign(nil,
		parse(t, `{"replicas":[{"count":1}],"observers":[{"count":1,"constraints":{"rack":"a"}}]}`))
	assert.EqualError(t, err, `rack "a" needs 1 more online observer; make brokers observers with 'observerctl demote'`)
	got, err := brokers().Assign([]int32{1}, parse(t, `{"replicas":[{"count":1},{"count":1,"constraints":{"rack":"a"}}]}`))
	require.NoError(t, err)
	assert.Equal(t, []int32{1, 2}, got,
		"broker 1 must satisfy the constraint for rack a, not the constraint without a rack")
}

func TestAssignBalancesReplicas(t *testing.T) {
	all := brokers()
	f := parse(t, `{"replicas":[{"count":2}],"observers":[{"count":1}]}`)
	for range 12 {
		_, err := all.Assign(nil, f)
		require.NoError(t, err)
	}
	for _, b := range all {
		assert.Equal(t, 6, b.Load.Replicas, b.ID)
		wantLeaders := 3
		if b.Observer {
			wantLeaders = 0
		}
		assert.Equal(t, wantLeaders, b.Load.Leaders, b.ID)
	}
}

// From any assignment, the result satisfies the constraints, moves the fewest replicas and is a fixed point.
func TestAssignInvariants(t *testing.T) {
	random := rand.New(rand.NewPCG(6, 8))
	f := parse(t, threeAndOne)
	racks := [][]int32{{1, 5}, {2}, {3}, {4, 6}}
	for range 2000 {
		from := []int32{1, 2, 3, 4, 5, 6}
		random.Shuffle(len(from), func(i, j int) { from[i], from[j] = from[j], from[i] })
		from = from[:1+random.IntN(len(from))]
		to, err := brokers().Assign(from, f)
		require.NoError(t, err)
		require.Len(t, to, len(racks))
		for _, rack := range racks {
			chosen := slices.IndexFunc(rack, func(b int32) bool { return slices.Contains(to, b) })
			require.GreaterOrEqual(t, chosen, 0, "%v -> %v", from, to)
			had := slices.ContainsFunc(rack, func(b int32) bool { return slices.Contains(from, b) })
			require.Equal(t, had, slices.Contains(from, rack[chosen]), "%v -> %v copies a rack that has a replica", from, to)
		}
		again, err := brokers().Assign(to, f)
		require.NoError(t, err)
		require.Equal(t, to, again)
	}
}
