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
