package bundle

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestLicenseAndNoticeCoverTheShippedLibraries(t *testing.T) {
	const base = "Apache License 2.0\n\n- lz4-java-1.8.0\n- snappy-java-1.1.10.7\n"
	added, err := ReadLegal(Library{Licenses: []string{"MIT"}},
		entryMap{"META-INF/LICENSE.txt": "Permission is granted.", "META-INF/NOTICE.txt": "Copyright Example"})
	require.NoError(t, err)
	changes := []Replacement{
		{Old: Resource{Name: "libs/lz4-java-1.8.0.jar"}, New: Resource{Name: "libs/lz4-java-1.10.1.jar"}},
		{New: Resource{Name: "libs/example-1.0.jar"}, Legal: added},
	}

	license := string(UpdateLicense([]byte(base), changes))

	assert.NotContains(t, license, "lz4-java-1.8.0")
	for _, want := range []string{"lz4-java-1.10.1", "snappy-java-1.1.10.7", "MIT\n\n- example-1.0", "is granted"} {
		assert.Contains(t, license, want)
	}
	assert.Contains(t, string(replacementNotice(changes)), "Copyright Example")
}

func TestAReplacedLibraryKeepsThePointerToItsLicense(t *testing.T) {
	const rule = "Apache License 2.0\n---------------\n"
	for name, base := range map[string]string{
		"on the jar's line":            "BSD\n\n- other-2, see: licenses/other\n- codec-1.5-1, see: licenses/text\n",
		"without a dash and a comma":   "BSD\n\ncodec-1.5-1 see: licenses/text\n",
		"at the top of the section":    "EPL\nsee: licenses/text\n\n- other-2\n- codec-1.5-1\n",
		"on the line, and in the head": "EPL\nsee: licenses/other\n\n- codec-1.5-1, see: licenses/text\n",
	} {
		t.Run(name, func(t *testing.T) {
			change := Replacement{Old: Resource{Name: "libs/codec-1.5-1.jar"}, New: Resource{Name: "libs/codec-1.6.jar"}}
			license := UpdateLicense([]byte(rule+base), []Replacement{change})
			assert.Contains(t, string(license), "- codec-1.6, see: licenses/text\n")
		})
	}
}
