package textutil_test

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"observer-patch/internal/textutil"
)

func TestNearest(t *testing.T) {
	known := []string{"build", "status", "lag", "elect", "versions", "version"}
	for word, want := range map[string]string{
		"biuld":   "build",
		"statu":   "status",
		"versoin": "version",
		"lab":     "lag",
		"paint":   "",
		"x":       "",
		"ab":      "",
	} {
		got, close := textutil.Nearest(word, known)
		assert.Equal(t, want, got, word)
		assert.Equal(t, want != "", close, word)
	}
	assert.Equal(t, `; did you mean "--version"?`, textutil.DidYouMean("versoin", "--", known))
	assert.Empty(t, textutil.DidYouMean("paint", "--", known))
}
