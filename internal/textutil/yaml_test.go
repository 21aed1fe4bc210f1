package textutil_test

import (
	"testing"

	"github.com/goccy/go-yaml/parser"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/textutil"
)

func TestDecodeYAMLRejectsATagInPlaceOfAList(t *testing.T) {
	text := []byte("list: !tag value\n")
	var into struct{ List []string }
	assert.Error(t, textutil.DecodeYAML(text, &into))

	file, err := parser.ParseBytes(text, 0)
	require.NoError(t, err)
	assert.Error(t, textutil.DecodeYAMLNode(file.Docs[0].Body, &into))
}
