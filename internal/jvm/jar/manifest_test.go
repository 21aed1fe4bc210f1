package jar

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestWithoutBuild(t *testing.T) {
	const release = "Manifest-Version: 1.0\r\nVersion: 4.1.0\r\n\r\n"
	for name, c := range map[string]struct {
		manifest string
		same     bool
	}{
		"the same": {release, true},
		"another build": {
			"Manifest-Version: 1.0\r\nCreated-By: 17 (some\r\n body)\r\nBuilt-By: x\r\nVersion: 4.1.0\r\n\r\n", true,
		},
		"a class path": {
			"Manifest-Version: 1.0\r\nClass-Path: file:/tmp/evil.jar\r\nVersion: 4.1.0\r\n\r\n", false,
		},
		"a class path in lower case": {
			"Manifest-Version: 1.0\r\nclass-path: file:/tmp/evil.jar\r\nVersion: 4.1.0\r\n\r\n", false,
		},
		"a class path after a lone CR": {
			"Manifest-Version: 1.0\r\nCreated-By: x\rClass-Path: file:/tmp/evil.jar\r\nVersion: 4.1.0\r\n\r\n", false,
		},
		"the same in a continuation line": {
			"Manifest-Version: 1.0\r\nCreated-By: x\r\n y\rClass-Path: file:/tmp/evil.jar\r\nVersion: 4.1.0\r\n\r\n", false,
		},
		"other classes for newer JVMs": {"Manifest-Version: 1.0\r\nMulti-Release: true\r\nVersion: 4.1.0\r\n\r\n", false},
		"another version":              {"Manifest-Version: 1.0\r\nVersion: 4.1.1\r\n\r\n", false},
		"no end of the last line":      {"Manifest-Version: 1.0\r\nVersion: 4.1.0\r\n\r\nBuilt-By: x", false},
	} {
		assert.Equal(t, c.same, string(WithoutBuild([]byte(c.manifest))) == release, name)
	}
}
