package image

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// The name of the base becomes a label, so a short name must give the same image as the full name.
func TestShortNamesAreQualified(t *testing.T) {
	digest := "@sha256:" + strings.Repeat("a", 64)
	for ref, prefix := range map[string]string{
		"apache/kafka:4.1.0":           "docker.io/",
		"apache/kafka:4.1.0" + digest:  "docker.io/",
		"amazoncorretto:21":            "docker.io/library/",
		"amazoncorretto" + digest:      "docker.io/library/",
		"localhost/kafka":              "",
		"mirror:5000/kafka:1" + digest: "",
	} {
		parsed, err := Registry{}.parse(ref)
		require.NoError(t, err)
		require.Equal(t, prefix+ref, parsed.String())
	}
}
