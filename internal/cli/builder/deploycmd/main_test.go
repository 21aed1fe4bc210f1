package deploycmd_test

import (
	"archive/tar"
	"crypto/sha256"
	"fmt"
	"io/fs"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"github.com/rogpeppe/go-internal/testscript"

	observerpatch "observer-patch"
	"observer-patch/internal/upstream/versions"
	"observer-patch/test/framework/clitest"
	"observer-patch/test/framework/hosttest"
	"observer-patch/test/framework/registrytest"
)

func TestMain(m *testing.M) { clitest.Main(m, clitest.Programs{"attacker": swapJar}) }

func TestScripts(t *testing.T) {
	clitest.Scripts(t, clitest.ScriptCommands{
		"kafka-home": kafkaHome,
		"kafka-base": kafkaBase,
		"registry":   startRegistry,
	})
}

// startRegistry serves an empty registry by plain HTTP until the script ends, and sets REGISTRY to its host and port:
//
//	registry
func startRegistry(ts *testscript.TestScript, negated bool, args []string) {
	if negated || len(args) != 0 {
		ts.Fatalf("usage: registry")
	}
	server := httptest.NewServer(registrytest.New())
	ts.Defer(server.Close)
	ts.Setenv("REGISTRY", server.Listener.Addr().String())
}

// kafkaHome makes a small Kafka home and a matching bundle:
//
//	kafka-home HOME BUNDLE
//
// It sets HOME_DIR to the home's path, and HOOKS and SHORT_HOOKS to the digest of the bundle's patch. It also creates
// the directory "stock" for --data, whose versions.lock lists the home's jars as the published ones.
func kafkaHome(ts *testscript.TestScript, negated bool, args []string) {
	if negated || len(args) != 2 {
		ts.Fatalf("usage: kafka-home HOME BUNDLE")
	}
	home := ts.MkAbs(args[0])
	ts.Check(hosttest.MakeHome(home))
	ts.Check(hosttest.MakeBundle(ts.MkAbs(args[1]), "1", "full", true))
	ts.Check(writeFixtureLock(ts.MkAbs("stock")))

	resolved, err := filepath.EvalSymlinks(home)
	ts.Check(err)
	ts.Setenv("HOME_DIR", resolved)
	hooks := digest("full")
	ts.Setenv("HOOKS", hooks)
	ts.Setenv("SHORT_HOOKS", hooks[:12])
}

// kafkaBase writes a base image, in the format of 'docker save', that matches the bundle from kafka-home:
//
//	kafka-base FILE
func kafkaBase(ts *testscript.TestScript, negated bool, args []string) {
	if negated || len(args) != 1 {
		ts.Fatalf("usage: kafka-base FILE")
	}
	writeBaseImage(ts.MkAbs(args[0]), ts.Check)
}

// writeBaseImage writes an image archive with a small Kafka home. The function check must end the test on an error.
func writeBaseImage(file string, check func(error)) {
	root := file + ".root"
	check(hosttest.MakeHome(filepath.Join(root, "opt", "kafka")))
	check(os.CopyFS(root, fstest.MapFS{"usr/bin/java": {}, "usr/release": {Data: []byte(`JAVA_VERSION="17"`)}}))
	packed, err := os.Create(root + ".tar")
	check(err)
	writer := tar.NewWriter(packed)
	check(writer.AddFS(os.DirFS(root)))
	check(writer.Close())
	check(packed.Close())

	layer, err := tarball.LayerFromFile(packed.Name())
	check(err)
	config := &v1.ConfigFile{OS: "linux", Architecture: "arm64", RootFS: v1.RootFS{Type: "layers"}}
	image, err := mutate.ConfigFile(empty.Image, config)
	check(err)
	image, err = mutate.AppendLayers(image, layer)
	check(err)
	check(tarball.WriteToFile(file, name.MustParseReference("kafka:4.1.0"), image))
}

// writeFixtureLock writes a versions.lock to dir that declares [hosttest.StockJars] to be the published jars.
func writeFixtureLock(dir string) error {
	stock, err := hosttest.Stock(dir)
	if err != nil {
		return err
	}
	for _, file := range []string{"versions.yaml", "advisories.yaml"} {
		if _, err := os.Stat(filepath.Join(dir, file)); err == nil {
			// Do not overwrite a file that the test script provides.
			continue
		}
		text, err := fs.ReadFile(observerpatch.Data(), file)
		if err != nil {
			return err
		}
		if err := os.WriteFile(filepath.Join(dir, file), text, 0o644); err != nil {
			return err
		}
	}

	lock := versions.NewLock()
	for file, published := range stock {
		jar := versions.Coordinates{
			Group:     "org.apache.kafka",
			Artifact:  strings.TrimSuffix(file, "-4.1.0.jar"),
			Version:   "4.1.0",
			Extension: "jar",
		}
		lock.Digests[jar] = versions.Digest{SHA256: digest(file), Classes: published.Classes}
	}
	return os.WriteFile(filepath.Join(dir, "versions.lock"), lock.Format(), 0o644)
}

func digest(text string) string { return fmt.Sprintf("%x", sha256.Sum256([]byte(text))) }
