// Package purltest validates package URLs with the reference library.
package purltest

import (
	"encoding/json"
	"regexp"
	"testing"

	"github.com/package-url/packageurl-go"
	"github.com/stretchr/testify/require"
)

var quotedURL = regexp.MustCompile(`"pkg:[^"]*"`)

// RequireCanonical requires that a JSON document contains package URLs, and that all of them are valid and canonical.
// It returns the URLs.
func RequireCanonical(t testing.TB, document []byte) (urls []string) {
	t.Helper()
	for _, quoted := range quotedURL.FindAll(document, -1) {
		var url string
		require.NoError(t, json.Unmarshal(quoted, &url))
		parsed, err := packageurl.FromString(url)
		require.NoError(t, err, url)
		require.Equal(t, parsed.String(), url)
		urls = append(urls, url)
	}
	require.NotEmpty(t, urls)
	return urls
}
