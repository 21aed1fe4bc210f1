package cli_test

import (
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"

	"github.com/rogpeppe/go-internal/testscript"

	"observer-patch/internal/deploy/host/hosttest"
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
	stock, err := hosttest.Stock(ts.MkAbs("stock"))
	ts.Check(err)
	ts.Check(os.WriteFile(ts.MkAbs("stock/stock.lock"), stock.Format(), 0o644))
	real, err := filepath.EvalSymlinks(home)
	ts.Check(err)
	ts.Setenv("HOME_DIR", real)
	hooks := fmt.Sprintf("%x", sha256.Sum256([]byte("full")))
	ts.Setenv("HOOKS", hooks)
	ts.Setenv("SHORT_HOOKS", hooks[:12])
}
