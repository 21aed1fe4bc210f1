package jar

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

// WithoutBuild removes only the manifest attributes that describe the build environment. same is whether the result
// equals the published manifest.
func TestWithoutBuild(t *testing.T) {
	const release = "Manifest-Version: 1.0\r\nVersion: 4.1.0\r\n\r\n"
	tests := []struct {
		name     string
		manifest string
		same     bool
	}{
		{name: "the published manifest", manifest: release, same: true},
		{
			name:     "another build",
			manifest: "Manifest-Version: 1.0\r\nCreated-By: 17 (some\r\n body)\r\nBuilt-By: x\r\nVersion: 4.1.0\r\n\r\n",
			same:     true,
		},
		{
			name:     "a class path",
			manifest: "Manifest-Version: 1.0\r\nClass-Path: file:/tmp/evil.jar\r\nVersion: 4.1.0\r\n\r\n",
			same:     false,
		},
		{
			name:     "a class path in lower case",
			manifest: "Manifest-Version: 1.0\r\nclass-path: file:/tmp/evil.jar\r\nVersion: 4.1.0\r\n\r\n",
			same:     false,
		},
		{
			name:     "a class path after a lone CR",
			manifest: "Manifest-Version: 1.0\r\nCreated-By: x\rClass-Path: file:/tmp/evil.jar\r\nVersion: 4.1.0\r\n\r\n",
			same:     false,
		},
		{
			name:     "a class path after a lone CR in a continuation line",
			manifest: "Manifest-Version: 1.0\r\nCreated-By: x\r\n y\rClass-Path: file:/tmp/evil.jar\r\nVersion: 4.1.0\r\n\r\n",
			same:     false,
		},
		{
			name:     "other classes for newer JVMs",
			manifest: "Manifest-Version: 1.0\r\nMulti-Release: true\r\nVersion: 4.1.0\r\n\r\n",
			same:     false,
		},
		{name: "another version", manifest: "Manifest-Version: 1.0\r\nVersion: 4.1.1\r\n\r\n", same: false},
		{
			name:     "an unterminated last line",
			manifest: "Manifest-Version: 1.0\r\nVersion: 4.1.0\r\n\r\nBuilt-By: x",
			same:     false,
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			assert.Equal(t, test.same, string(WithoutBuild([]byte(test.manifest))) == release)
		})
	}
}
