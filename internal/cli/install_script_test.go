package cli_test

import (
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/rogpeppe/go-internal/testscript"

	"observer-patch/internal/upstream/release"
	"observer-patch/test/framework/hosttest"
)

// kafkaHome makes a small Kafka home and a bundle that fits it: kafka-home HOME BUNDLE. It
// sets HOME_DIR to the home's path, and HOOKS and SHORT_HOOKS to the digest of the bundle's hooks.
// The directory stock, for --data, declares the home's jars to be the published ones.
func kafkaHome(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 2 {
		ts.Fatalf("usage: kafka-home HOME BUNDLE")
	}
	home := ts.MkAbs(args[0])
	ts.Check(hosttest.MakeHome(home))
	ts.Check(hosttest.MakeBundle(ts.MkAbs(args[1]), "1", "full", true))
	ts.Check(writeFixtureLock(ts.MkAbs("stock")))
	real, err := filepath.EvalSymlinks(home)
	ts.Check(err)
	ts.Setenv("HOME_DIR", real)
	hooks := fmt.Sprintf("%x", sha256.Sum256([]byte("full")))
	ts.Setenv("HOOKS", hooks)
	ts.Setenv("SHORT_HOOKS", hooks[:12])
}

// writeFixtureLock writes a versions.lock to dir that declares the jars of [hosttest.Release] to be the published ones.
func writeFixtureLock(dir string) error {
	stock, err := hosttest.Stock(dir)
	if err != nil {
		return err
	}
	lock := release.NewLock()
	for name, classes := range stock {
		if artifact, ok := strings.CutSuffix(name, "-4.1.0.jar"); ok {
			c := release.Coordinates{Group: "org.apache.kafka", Artifact: artifact, Version: "4.1.0", Extension: "jar"}
			lock.Digests[c] = release.Digest{SHA256: classes, Classes: classes}
		}
	}
	return os.WriteFile(filepath.Join(dir, "versions.lock"), lock.Format(), 0o644)
}
