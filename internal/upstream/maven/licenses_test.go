package maven

import (
	"os"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/upstream/cache"
)

func TestLicenses(t *testing.T) {
	parent := func(name string) string {
		return "<parent><groupId>g</groupId><artifactId>" + name + "</artifactId><version>1</version></parent>"
	}
	license := func(name string) string { return "<licenses><license><name>" + name + "</name></license></licenses>" }
	cases := map[string]struct {
		pom  string
		err  string
		want []string
	}{
		"own":       {pom: license("The\n  MIT License"), want: []string{"The MIT License"}},
		"inherited": {pom: parent("own"), want: []string{"The MIT License"}},
		"override":  {pom: parent("own") + license("Qu\xe9bec"), want: []string{"Québec"}},
		"none":      {},
		"cycle":     {pom: parent("cycle"), err: "more than 16 parent POMs"},
		"orphan":    {pom: parent("missing"), err: "missing-1.pom: --offline"},
		"malformed": {pom: "<licenses>", err: "XML syntax error"},
		"escape":    {pom: parent("../../.."), err: "invalid path"},
	}
	files := fstest.MapFS{}
	repository := t.TempDir()
	for name, c := range cases {
		text := `<?xml version="1.0" encoding="ISO-8859-1"?><project>` + c.pom + "</project>"
		files["g/"+name+"/1/"+name+"-1.pom"] = &fstest.MapFile{Data: []byte(text)}
	}
	require.NoError(t, os.CopyFS(repository, files))
	store, err := cache.Open(t.TempDir())
	require.NoError(t, err)
	r := Resolver{Cache: store, Repositories: []string{repository}, Offline: true}
	for name, c := range cases {
		got, err := r.Licenses(t.Context(), jar("g", name, "1"))
		assert.Equal(t, c.want, got, name)
		if c.err == "" {
			assert.NoError(t, err, name)
		} else {
			assert.ErrorContains(t, err, c.err, name)
		}
	}

	r.Repositories = nil
	_, err = r.Licenses(t.Context(), jar("g", "inherited", "1"))
	assert.NoError(t, err, "an air-gapped build has only the cache")
}
