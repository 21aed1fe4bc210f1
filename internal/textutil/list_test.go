package textutil

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestJoinFirst(t *testing.T) {
	long := strings.Repeat("x", 50)
	tests := []struct{ name, names, want string }{
		{name: "a short list is complete", names: "a b c d", want: "a, b, c and d"},
		{name: "application topics come first", names: "__offsets _schemas a", want: "a, _schemas and __offsets"},
		{name: "underscores do not make a topic internal", names: "__a-0 __a-1", want: "__a-0 and __a-1"},
		{
			name:  "internal partitions are counted",
			names: "__consumer_offsets-0 __transaction_state-1 a-0",
			want:  "a-0 and 2 internal partitions",
		},
		{
			name:  "the count of omitted names includes internal partitions",
			names: "__consumer_offsets-0 __consumer_offsets-1 a-0 a-1 a-2 a-3",
			want:  "a-0, a-1, a-2 and 3 more",
		},
		{name: "a long name is not truncated", names: long + " b c d e", want: long + " and 4 more"},
	}
	for _, test := range tests {
		assert.Equal(t, test.want, JoinFirst(strings.Fields(test.names)), test.name)
	}
}

func TestShortenKeepsBothEnds(t *testing.T) {
	assert.Equal(t, "pay….v12", Shorten("payments.settled.v12", 8))
	assert.Equal(t, "payments", Shorten("payments", 8))
}
