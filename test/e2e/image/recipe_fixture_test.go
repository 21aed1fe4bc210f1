// This file sets up TestGravitonExample. It copies examples/graviton, and provides local substitutes for the registry,
// the Kafka download archive, the OSV vulnerability database and this project's repository.

package image

import (
	"crypto/sha512"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"testing/fstest"
	"time"

	"github.com/google/go-containerregistry/pkg/crane"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/recipe"
	"observer-patch/internal/upstream/advisory"
	"observer-patch/internal/upstream/maven"
	"observer-patch/test/framework"
	"observer-patch/test/framework/clitest"
	"observer-patch/test/framework/maventest"
)

// The Kafka version to which the test sets the example, and the CVEs in the test's advisory file.
const (
	exampleVersion = "4.3.1"
	backportedCVE  = "CVE-2026-83525"
	acceptedCVE    = "CVE-2026-112375"
	advisories     = `date: "2026-10-28"
advisories:
- {id: ` + backportedCVE + `, affected: "<4.3.2", fixed: [4.3.2], source: "https://example.com"}
- {id: ` + acceptedCVE + `, affected: "<4.3.2", fixed: [4.3.2], source: "https://example.com"}
`
)

// example is a copy of examples/graviton in the working directory, with the services that it uses.
type example struct {
	repository string
	image      string
	base       string
	key        string
	// tarball is the path of the distribution in upstream's archive.
	tarball string
	// data is the directory for --data. It omits newer Kafka versions and CVEs, so that they cannot affect the test.
	data string
	// tool is a script that runs the real observer-patch binary with --data and JSON output.
	tool string
	// inOSV is the ID of the one CVE that OSV knows.
	inOSV atomic.Value
	// runsSmoke is set if the workflow's smoke test is run. It always fails, because the base has no Java.
	runsSmoke bool
}

func newExample(t *testing.T) *example {
	registry := startDistribution(t, "ci", "secret")
	e := &example{
		repository: registry + "/kafka",
		image:      registry + "/kafka:" + exampleVersion + "-observer",
		base:       registry + "/jre:21",
		key:        filepath.Join(t.TempDir(), "key"),
		data:       clitest.Data(t),
	}
	login := fmt.Sprintf(`{"auths": {%q: {"auth": %q}}}`, registry, base64.StdEncoding.EncodeToString([]byte("ci:secret")))
	t.Setenv("DOCKER_CONFIG", filepath.Dir(clitest.TempFile(t, "config.json", login)))
	framework.Exec(t, "ssh-keygen", "-t", "ecdsa", "-N", "", "-f", e.key)
	e.pushBase(t, "operating system")
	e.publishKafka(t)

	// The content of the backport does not matter, so use an arbitrary change.
	backport := clitest.Insertion{
		File:  "metadata/src/main/java/org/apache/kafka/controller/ClientQuotaControlManager.java",
		After: "    public void replay(ClientQuotaRecord record) {\n",
		Text:  "        java.util.Objects.requireNonNull(record);\n",
	}.Diff(t, exampleVersion)

	t.Chdir(t.TempDir())
	require.NoError(t, os.CopyFS(".", os.DirFS(framework.RepositoryPath(t, "examples/graviton"))))
	require.NoError(t, os.CopyFS("patches", fstest.MapFS{"fix.diff": {Data: []byte(backport)}}))
	checksum := sha512.Sum512([]byte(clitest.ReadFile(t, e.tarball)))
	editRecipe(t, `PASTE-UPSTREAMS-SHA512`, fmt.Sprintf("%x", checksum))
	editRecipe(t, `(?m)^kafka: .*`, "kafka: "+exampleVersion)
	editRecipe(t, `# (patches|libraries|accept):\n# `, "$1:\n")
	editRecipe(t, `docker\.io/.*`, e.base)
	editRecipe(t, `\S+\.amazonaws\.com`, registry)
	editRecipe(t, `until: [\d-]+`, "until: 9999-12-31")
	// Build from Maven's sources without Gradle, which is slow and needs GitHub. The tests of 'apply' cover Gradle.
	editRecipe(t, `\z`, "source: maven\ngradle: false\n")
	e.publishTool(t)
	e.startOSV(t)
	framework.Exec(t, "./download-kafka")

	origin := t.TempDir()
	framework.Exec(t, "git", "init", "--bare", origin)
	framework.Exec(t, "git", "init", "--initial-branch=main")
	framework.Exec(t, "git", "remote", "add", "origin", origin)
	framework.Exec(t, "git", "config", "push.default", "current")
	return e
}

func editRecipe(t *testing.T, pattern, replacement string) {
	t.Helper()
	clitest.ReplaceInFile(t, recipe.DefaultFile, pattern, replacement)
}

// restoreAfter gives a file its present content again when the test ends.
func restoreAfter(t *testing.T, file string) {
	content := clitest.ReadFile(t, file)
	t.Cleanup(func() { require.NoError(t, os.WriteFile(file, []byte(content), 0o644)) })
}

// publishTool creates a substitute for this project's repository, because cross-compiling takes minutes. Its Makefile
// only checks that the real Makefile defines the targets. The 'sentinel' command runs offline, so that new Kafka
// versions cannot change its result.
func (e *example) publishTool(t *testing.T) {
	require.NoError(t, os.WriteFile(filepath.Join(e.data, advisory.FileName), []byte(advisories), 0o644))
	clitest.ReplaceInFile(t, filepath.Join(e.data, "versions.yaml"),
		`(- version: `+exampleVersion+`\n(  .*\n)*)(?s:.*)`, "$1")

	makefile := fmt.Sprintf("%%:\n\t$(MAKE) -C '%s' --dry-run $@ GO_COMMAND=go\n", framework.RepositoryPath(t, "."))
	script := fmt.Sprintf(`#!/bin/sh
[ "$1" != sentinel ] || set -- "$@" --offline
exec '%s' "$@" --data '%s' -o json
`, framework.Tool(t), e.data)

	dir := t.TempDir()
	require.NoError(t, os.CopyFS(dir, fstest.MapFS{
		"Makefile":           {Data: []byte(makefile)},
		"bin/observer-patch": {Data: []byte(script), Mode: 0o755},
	}))
	e.tool = filepath.Join(dir, "bin/observer-patch")
	clitest.ReplaceInFile(t, workflowFile, `PASTE-THE-URL-OF-OBSERVER-PATCH`, dir)
	clitest.ReplaceInFile(t, workflowFile, `PASTE-A-REVIEWED-COMMIT`, clitest.Repository(t, dir, "reviewed"))
}

func (e *example) startOSV(t *testing.T) {
	e.inOSV.Store(acceptedCVE)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintf(w, `{"vulns": [{"id": %q, "affected": [
			{"package": {"name": "org.apache.kafka:kafka-clients"}, "versions": [%q]}]}]}`, e.inOSV.Load(), exampleVersion)
	}))
	t.Cleanup(server.Close)
	clitest.ReplaceInFile(t, workflowFile, advisory.OSV, server.URL)
}

// pushBase publishes a stand-in for a JRE image, which is never started.
func (e *example) pushBase(t *testing.T, system string) {
	files := map[string][]byte{"etc/os-release": []byte(system)}
	for _, program := range []string{"java", "bash", "dirname", "grep", "sed"} {
		files["usr/bin/"+program] = nil
	}
	base, err := crane.Image(files)
	require.NoError(t, err)

	config, err := base.ConfigFile()
	require.NoError(t, err)
	config.OS = "linux"
	config.Architecture = "arm64"
	base, err = mutate.ConfigFile(base, config)
	require.NoError(t, err)
	require.NoError(t, crane.Push(base, e.base))
}

// publishKafka adds a distribution to the archive. It has the published jars of Kafka, SLF4J and lz4-java.
func (e *example) publishKafka(t *testing.T) {
	groups := regexp.MustCompile(`^org\.(apache\.kafka|slf4j)|lz4$`)
	isWanted := func(c maven.Coordinates) bool { return groups.MatchString(c.Group) }

	files := fstest.MapFS{"kafka/bin/kafka-server-start.sh": {}}
	for _, jar := range maventest.Resolve(t.Context(), t, exampleVersion, "classpath/2.13", isWanted) {
		files["kafka/libs/"+jar.Coordinates.File()] = &fstest.MapFile{Data: []byte(clitest.ReadFile(t, jar.Path))}
	}

	archive := t.TempDir()
	t.Setenv("KAFKA_ARCHIVE", "file://"+archive)
	e.tarball = filepath.Join(archive, exampleVersion, "kafka_2.13-"+exampleVersion+".tgz")
	require.NoError(t, os.CopyFS(filepath.Dir(e.tarball), files))
	e.packKafka(t)
}

// packKafka makes the archive's tarball, and a matching checksum file, from the directory next to them.
func (e *example) packKafka(t *testing.T) {
	framework.Exec(t, "sh", "-c", `cd "$0" && tar -c kafka | gzip -1 > "$1" && sha512sum "$1" > "$1.sha512"`,
		filepath.Dir(e.tarball), filepath.Base(e.tarball))
}

// outcomeOf runs a command that may fail.
func outcomeOf(t *testing.T, cmd *exec.Cmd) clitest.Result {
	var stdout, stderr strings.Builder
	cmd.Stdout = &stdout
	cmd.Stderr = &stderr
	err := cmd.Run()
	require.NotNil(t, cmd.ProcessState, err)
	return clitest.Result{Code: cmd.ProcessState.ExitCode(), Stdout: stdout.String(), Stderr: stderr.String()}
}

// outputOf decodes the JSON that a command has printed.
func outputOf[T any](t *testing.T, ran clitest.Result) (output T) {
	t.Helper()
	require.NoError(t, json.Unmarshal([]byte(ran.Stdout), &output), ran.Stderr)
	return output
}

func (e *example) run(t *testing.T, args ...string) clitest.Result {
	return outcomeOf(t, exec.CommandContext(t.Context(), e.tool, args...))
}

func (e *example) release(t *testing.T, flags ...string) recipe.Result {
	return outputOf[recipe.Result](t, e.run(t, append([]string{"release", "--sign", e.key}, flags...)...))
}

// requireRefusal requires that release fails and writes nothing, and returns its message.
func (e *example) requireRefusal(t *testing.T, code int, message string, flags ...string) string {
	before := modificationTimes(t)
	ran := e.run(t, append([]string{"release"}, flags...)...)

	require.Equal(t, code, ran.Code, ran.Stderr)
	require.Contains(t, ran.Stderr, message)
	require.Equal(t, before, modificationTimes(t))
	return ran.Stderr
}

// review returns the findings of 'observer-patch sentinel' for one Kafka version, by kind.
func (e *example) review(t *testing.T, version string) map[recipe.FindingKind]recipe.Finding {
	byKind := map[recipe.FindingKind]recipe.Finding{}
	for _, finding := range outputOf[[]recipe.Finding](t, e.run(t, "sentinel", "recipe")) {
		if finding.Release == version {
			byKind[finding.Kind] = finding
		}
	}
	return byKind
}

func digestOf(t *testing.T, ref string) string {
	digest, err := crane.Digest(ref)
	require.NoError(t, err)
	return digest
}

func readLock(t *testing.T) recipe.Lock {
	lock, err := recipe.ReadLock("observer-patch.lock")
	require.NoError(t, err)
	return lock
}

// modificationTimes returns the time of each file in the working directory, apart from git's own files.
func modificationTimes(t *testing.T) map[string]time.Time {
	times := map[string]time.Time{}
	require.NoError(t, filepath.Walk(".", func(path string, info fs.FileInfo, err error) error {
		if path == ".git" {
			return fs.SkipDir
		}
		if err == nil && !info.IsDir() {
			times[path] = info.ModTime()
		}
		return err
	}))
	return times
}
