// These tests run 'observer-patch release' against an in-process registry. They check that an unchanged image is pushed
// only once, and that the command does not sign or publish anything that an attacker has modified.

package deploy

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/google/go-containerregistry/pkg/crane"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/pipeline/bundle"
	"observer-patch/internal/recipe"
	"observer-patch/test/framework"
	"observer-patch/test/framework/clitest"
	"observer-patch/test/framework/registrytest"
	"observer-patch/test/framework/tier"
)

const (
	lockFile = "observer-patch.lock"
	jarsDir  = "dist/observer-patch"
)

// project consists of a recipe (the file that describes a build) in the working directory, and an in-process registry.
type project struct {
	repository string
	image      string
	base       string
	stock      v1.Image
	// uploads counts the requests that store something in the registry.
	uploads atomic.Int64
}

func newProject(t *testing.T) *project {
	jars := framework.Bundle(t, framework.Version)
	p := &project{stock: registrytest.Image(t, registrytest.StockFiles(t, framework.Stock(t, framework.Version).Stock))}

	handler := registrytest.New()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPut {
			p.uploads.Add(1)
		}
		handler.ServeHTTP(w, r)
	}))
	t.Cleanup(server.Close)

	p.repository = server.Listener.Addr().String() + "/kafka"
	p.image = p.repository + ":1"
	p.base = p.repository + ":base"
	require.NoError(t, crane.Push(p.stock, p.base))

	t.Chdir(t.TempDir())
	const text = "kafka: %s\nprofile: full\ngradle: false\nimage: {base: %q, push: %q}\n"
	require.NoError(t, os.WriteFile(recipe.DefaultFile, fmt.Appendf(nil, text, framework.Version, p.base, p.image), 0o644))
	framework.Exec(t, "ssh-keygen", "-t", "ecdsa", "-N", "", "-f", "key")

	// This machine has built these jars for the other tests, so the release need not compile them again.
	require.NoError(t, os.CopyFS(jarsDir, os.DirFS(jars)))
	return p
}

// runSigning runs a command of the real binary with the project's key.
func runSigning(t *testing.T, args ...string) clitest.Result {
	var stdout, stderr strings.Builder
	cmd := exec.CommandContext(t.Context(), framework.Tool(t), append(args, "--sign", "key", "-o", "json")...)
	cmd.Stdout = &stdout
	cmd.Stderr = &stderr
	err := cmd.Run()
	require.NotNil(t, cmd.ProcessState, err)
	return clitest.Result{Code: cmd.ProcessState.ExitCode(), Stdout: stdout.String(), Stderr: stderr.String()}
}

func mustRelease(t *testing.T, flags ...string) (result recipe.Result) {
	ran := runSigning(t, append([]string{"release"}, flags...)...)
	require.Equal(t, exit.Done, ran.Code, ran.Stderr)
	require.NoError(t, json.Unmarshal([]byte(ran.Stdout), &result))
	return result
}

// requireRefusal requires that a command fails with a message that contains culprit, and that it does not push, sign or
// rewrite anything.
func (p *project) requireRefusal(t *testing.T, culprit string, args ...string) {
	t.Helper()
	files := digests(t, ".")
	uploads := p.uploads.Load()

	ran := runSigning(t, args...)
	require.NotEqual(t, exit.Done, ran.Code, ran.Stdout)
	require.Contains(t, ran.Stderr, culprit)
	require.Equal(t, uploads, p.uploads.Load())
	require.Equal(t, files, digests(t, "."))
}

func (p *project) signatureOf(digest string) string {
	return p.repository + ":" + strings.Replace(digest, ":", "-", 1) + ".sig"
}

func digestOf(t *testing.T, ref string) string {
	digest, err := crane.Digest(ref)
	require.NoError(t, err)
	return digest
}

// forge replaces text in a file until the test ends.
func forge(t *testing.T, file, genuine, forged string) {
	before := clitest.ReadFile(t, file)
	require.Contains(t, before, genuine)
	require.NoError(t, os.WriteFile(file, []byte(strings.ReplaceAll(before, genuine, forged)), 0o644))
	t.Cleanup(func() { require.NoError(t, os.WriteFile(file, []byte(before), 0o644)) })
}

func TestReleaseIsPushedOnce(t *testing.T) {
	tier.Shard(t, "deploy")
	p := newProject(t)

	first := mustRelease(t)
	require.Equal(t, recipe.Pushed, first.Image.Action)
	require.Equal(t, first.Image.Digest, digestOf(t, p.image))
	require.NotEmpty(t, digestOf(t, p.signatureOf(first.Image.Digest)))
	require.FileExists(t, jarsDir+"/"+bundle.SignatureFile)

	uploads := p.uploads.Load()
	second := mustRelease(t, "--update")
	require.Empty(t, second.BuiltImages)
	require.Empty(t, second.Changes)
	require.Equal(t, uploads, p.uploads.Load())
}

// TestReleaseUnderAttack simulates an attacker who can write to the registry, the lock file and the output directory.
func TestReleaseUnderAttack(t *testing.T) {
	tier.Shard(t, "deploy")
	p := newProject(t)
	genuine := mustRelease(t)
	stockDigest := digestOf(t, p.base)

	t.Run("a forged image digest in the lock file is refused", func(t *testing.T) {
		forge(t, lockFile, genuine.Image.Digest, stockDigest)
		require.NoError(t, crane.Copy(p.base, p.image))

		p.requireRefusal(t, "image.digest", "release")
		p.requireRefusal(t, "image.digest", "release", "--update")
	})

	t.Run("a moved tag or a lost signature means a new build", func(t *testing.T) {
		for _, tag := range []string{p.image, p.signatureOf(genuine.Image.Digest)} {
			require.NoError(t, crane.Copy(p.base, tag))

			result := mustRelease(t)
			require.NotEmpty(t, result.BuiltImages)
			require.Equal(t, genuine.Image, result.Image)
			require.NotEqual(t, stockDigest, digestOf(t, tag))
		}
	})

	t.Run("a forged bundle is not reused even if its checksums match the lock file", func(t *testing.T) {
		sum := func(name string) string { return strings.Fields(framework.Exec(t, "sha256sum", jarsDir+"/"+name))[0] }
		signature := jarsDir + "/" + bundle.SignatureFile
		require.NoError(t, os.Remove(signature))

		before := sum(bundle.NoticeFile)
		forge(t, jarsDir+"/"+bundle.NoticeFile, "Kafka", "forged")
		forge(t, jarsDir+"/"+bundle.SumsFile, before, sum(bundle.NoticeFile))
		forge(t, lockFile, genuine.Jars.Digest, "sha256:"+sum(bundle.SumsFile))
		_, err := bundle.Open(jarsDir)
		require.NoError(t, err, "the forgery is consistent")

		// An error about the missing JDK shows that the command tried to compile the jars again.
		noJDK := t.TempDir()
		p.requireRefusal(t, noJDK, "release", "--jdk", noJDK)
	})

	t.Run("a base image with a modified Kafka jar is refused", func(t *testing.T) {
		const libs = "opt/kafka/libs/"
		raft := "kafka-raft-" + framework.Version + ".jar"
		files := registrytest.StockFiles(t, framework.Stock(t, framework.Version).Stock)
		other := files[libs+"kafka-storage-api-"+framework.Version+".jar"]
		require.NoError(t, crane.Push(registrytest.WithLayer(t, p.stock, map[string][]byte{libs + raft: other}), p.base))

		p.requireRefusal(t, raft, "release", "--update")
	})

	t.Run("the lock file cannot override a base image that the recipe pins", func(t *testing.T) {
		forge(t, recipe.DefaultFile, p.base, p.base+"@"+stockDigest)
		require.NotEmpty(t, mustRelease(t, "--update").Changes)

		require.NoError(t, crane.Push(registrytest.WithLayer(t, p.stock, map[string][]byte{"usr/bin/java": nil}), p.base))
		forge(t, lockFile, "base: "+stockDigest, "base: "+digestOf(t, p.base))
		p.requireRefusal(t, "image.base", "release")
	})
}
