package patch

import (
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/assert"
)

// IsIn reports whether the sources already contain every change of a diff.
func TestIsIn(t *testing.T) {
	const file = "core/src/main/java/A.java"
	fix := ExtraPatch{Name: "fix.diff", Text: []byte("--- a/" + file + "\n+++ b/" + file + "\n" +
		"@@ -1,3 +1,3 @@\n a\n-b\n+B\n c\n@@ -5,3 +5,3 @@\n e\n-f\n+F\n g\n")}

	tests := []struct {
		name string
		text string
		want bool
	}{
		{name: "the file is unpatched", text: "a\nb\nc\nd\ne\nf\ng\n"},
		{name: "the file contains both changes at other line numbers", text: "new\na\nB\nc\nd\ne\nF\ng\n", want: true},
		{name: "the file contains only one of the two changes", text: "a\nB\nc\nd\ne\nf\ng\n"},
		{name: "the file conflicts with the diff", text: "other\n"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			assert.Equal(t, test.want, fix.IsIn(fstest.MapFS{file: {Data: []byte(test.text)}}))
		})
	}
}
