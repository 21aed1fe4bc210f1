package anchor

import (
	"testing"

	"github.com/Masterminds/semver/v3"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestRange(t *testing.T) {
	tests := []struct {
		name       string
		text       string
		version    string
		wantMatch  bool
		wantString string
	}{
		{name: "no bounds", text: "", version: "2.7.2", wantMatch: true, wantString: "all"},
		{name: "inside", text: ">=3.7 <4", version: "3.7.0", wantMatch: true, wantString: ">=3.7 <4"},
		{name: "outside", text: ">=3.7 <4", version: "4.0.0", wantMatch: false, wantString: ">=3.7 <4"},
		{
			name:       "a release candidate counts as the final version",
			text:       ">=4",
			version:    "4.0.0-rc1",
			wantMatch:  true,
			wantString: ">=4",
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			releases, err := parseRange(test.text)
			require.NoError(t, err)
			assert.Equal(t, test.wantMatch, releases.Matches(semver.MustParse(test.version)))
			assert.Equal(t, test.wantString, releases.String())
		})
	}
}
