package textutil_test

import (
	"os/exec"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/textutil"
)

func TestShellQuote(t *testing.T) {
	for _, text := range []string{
		"/opt/kafka_2.13-4.1.0", "", "two words", "it's", "$(id)", "`id`", "a;b", "~", "*", "#", "new\nline", "é",
	} {
		out, err := exec.CommandContext(t.Context(), "sh", "-c", "printf %s "+textutil.ShellQuote(text)).Output()
		require.NoError(t, err)
		assert.Equal(t, text, string(out))
	}
}
