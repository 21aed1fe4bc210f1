package maven

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/samber/lo"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/upstream/cache"
	"observer-patch/test/framework/tier"
)

func TestLicensesTakeOneRunForEachGeneration(t *testing.T) {
	tier.Shard(t, "maven")
	job{env: map[string]string{"MAVEN_ARGS": "", "MAVEN_CLI_OPTS": "-s ci/settings.xml"}}.start(t)
	files := fstest.MapFS{}
	add := func(artifact, body string) Coordinates {
		files[pomOf(dependency{Group: "g", Artifact: artifact, Version: "1"}).Path()] = &fstest.MapFile{
			Data: []byte("<project>" + body + "</project>"),
		}
		return jar("g", artifact, "1")
	}
	const child = "<parent><groupId>g</groupId><artifactId>%s</artifactId><version>1</version></parent>"
	add("root", "<licenses><license><name>MIT</name></license></licenses>")
	var libraries []Coordinates
	for i := range 6 {
		add(fmt.Sprint("parent", i%2), fmt.Sprintf(child, "root"))
		libraries = append(libraries, add(fmt.Sprint("library", i), fmt.Sprintf(child, fmt.Sprint("parent", i%2))))
	}
	mirror := httptest.NewServer(http.FileServerFS(files))
	t.Cleanup(mirror.Close)
	t.Setenv("MIRROR_URL", mirror.URL)

	bin := t.TempDir()
	script := fmt.Sprintf("#!/bin/sh\necho >>'%s/starts'\nexec '%s' \"$@\"\n", bin, lo.Must(exec.LookPath("mvn")))
	require.NoError(t, os.WriteFile(filepath.Join(bin, "mvn"), []byte(script), 0o755))
	t.Setenv("PATH", bin+":"+os.Getenv("PATH"))

	resolver := &Resolver{Cache: lo.Must(cache.Open(t.TempDir()))}
	resolver.PrefetchLicenses(t.Context(), libraries)
	for _, c := range libraries {
		assert.Equal(t, []string{"MIT"}, lo.Must(resolver.Licenses(t.Context(), c)))
	}
	starts := strings.Count(string(lo.Must(os.ReadFile(filepath.Join(bin, "starts")))), "\n")
	assert.Equal(t, 1+3, starts, "one for the version of Maven, and one for each generation")
}
