package maven

import (
	"archive/zip"
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/Masterminds/semver/v3"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/upstream/versions"
)

// partialMvn serves $REMOTE/any.jar as every artifact, but fails with $REASON if the request matches $MISSING.
const partialMvn = `#!/bin/sh
case "$*" in *--version) printf ' %s.home = %s\n' maven "$REMOTE" java "$JAVA_HOME"; exit;; esac
cd "$OBSERVER_PATCH_MAVEN_PROJECT" || exit
if grep -rqE "$MISSING" --include pom.xml --include wanted.txt .; then echo "$REASON" >failure.txt; exit 1; fi
if [ -d extras ]; then
  sed -nE 's,.*<artifactId>(.*-.*)<.*,org.apache.kafka:\1::jar:4.1.0:unused,p' extras/pom.xml >extras/resolved.txt
fi
if [ -f wanted.txt ]; then sed "s,$,:$REMOTE/any.jar," wanted.txt >resolved.txt; fi
`

// lockExtras pins the jars of the Kafka modules that only extra patches need. It skips a module that the repository
// does not have, but fails on a network error.
func TestLockExtrasPinsWhatResolves(t *testing.T) {
	b := newFixture(t)
	require.NoError(t, os.WriteFile(filepath.Join(b.remote, "..", "bin", "mvn"), []byte(partialMvn), 0o755))
	var archive bytes.Buffer
	w := zip.NewWriter(&archive)
	_, err := w.Create("A.class")
	require.NoError(t, errors.Join(err, w.Close()))
	require.NoError(t, os.WriteFile(filepath.Join(b.remote, "any.jar"), archive.Bytes(), 0o644))
	rel := versions.Release{Version: semver.MustParse("4.1.0"), Sources: []string{"maven"}}
	lock := versions.NewLock()
	uses := map[string][]Coordinates{"classpath/2.13": {ModuleJar(rel, "kafka-clients")}}
	lock.Releases["4.1.0"] = &versions.LockedRelease{Uses: uses}

	t.Setenv("MISSING", "connect-file|kafka-shell:sources")
	t.Setenv("REASON", "failed\nConnection reset")
	require.ErrorContains(t, b.resolver.lockExtras(t.Context(), rel, lock), "Connection reset")

	t.Setenv("REASON", "missing\nCould not find artifact")
	require.NoError(t, b.resolver.lockExtras(t.Context(), rel, lock))
	require.Equal(t, []versions.Module{versions.ModuleAt("connect/file"), versions.ModuleAt("shell")},
		lock.UnpinnedModules("4.1.0"))
	require.Contains(t, uses[versions.ExtraSources], classified("kafka-streams", "4.1.0", "sources"))
	require.Contains(t, lock.ClassDigests(), "kafka-streams-4.1.0.jar")
	require.Contains(t, b.progress.String(), "cannot change connect/file")

	before := uses[versions.ExtraClasspath]
	t.Setenv("MISSING", "nothing-is-missing")
	require.NoError(t, b.resolver.lockExtras(t.Context(), rel, lock))
	require.Empty(t, lock.UnpinnedModules("4.1.0"))
	require.Equal(t, before, uses[versions.ExtraClasspath][:len(before)], "a later run only appends")
}
