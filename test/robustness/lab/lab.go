// Package lab runs the fault injection scenarios of package scenario on real clusters. It stores the recorded history
// of each run, called its evidence, so that the run can be checked again later.
package lab

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"observer-patch/internal/localkafka"
	"observer-patch/internal/upstream/versions"
	"observer-patch/test/evidence"
	"observer-patch/test/framework"
	"observer-patch/test/framework/link"
	"observer-patch/test/framework/localtest"
	"observer-patch/test/robustness/scenario"
)

// Options configures [Run].
type Options struct {
	Launcher framework.Launcher
	// Next is the class path of Plan.Next, for upgrade scenarios.
	Next []string
	// Out is the root directory for evidence.
	Out string
	// Keep retains the cluster's files even if the run passes.
	Keep bool
	Log  *slog.Logger
}

// Run executes a scenario on a new cluster and stores the evidence. A failed scenario is reported in the outcome,
// not as an error. An interrupted run leaves the stored evidence unchanged.
func Run(ctx context.Context, s scenario.Scenario, p scenario.Plan, opt Options) (run evidence.Run, err error) {
	p.Date = time.Now().UTC().Format("2006-01-02 15:04 UTC")
	p.Java = "JDK " + opt.Launcher.JDK.Version
	if p.Jars, err = Digests(opt.Launcher.Distribution); err != nil {
		return run, err
	}
	dir, err := os.MkdirTemp(framework.ClusterRoot(), "observer-patch-lab-")
	if err != nil {
		return run, fmt.Errorf("directory for a cluster: %w", err)
	}
	c, err := opt.Launcher.Launch(ctx, clusterSpec(p, opt.Next), dir, opt.Log)
	if err != nil {
		return run, err
	}
	defer func() { err = errors.Join(err, c.Close()) }()
	rec, err := evidence.Record(filepath.Join(dir, "events.jsonl.zst"), p)
	if err != nil {
		return run, err
	}
	opt.Log.Info("scenario", "id", s.ID, "target", evidence.Target(p), "title", s.Title)
	s.Execute(ctx, p, c, rec, opt.Log)
	if err := errors.Join(ctx.Err(), rec.Close()); err != nil {
		return run, err
	}
	if run, err = evidence.Store(opt.Out, rec.History()); err != nil {
		return run, err
	}
	if run.Outcome.Verdict != scenario.Pass || opt.Keep {
		opt.Log.Info("keeping the cluster directory", "dir", dir)
	} else if err := errors.Join(c.Close(), c.Remove()); err != nil {
		return run, err
	}
	return run, nil
}

func clusterSpec(p scenario.Plan, next []string) localtest.Spec {
	spec := localtest.Spec{
		Mode:        p.Mode,
		Brokers:     p.Brokers,
		Controllers: p.Controllers,
		LogDirs:     p.LogDirs,
		Migratable:  p.Migrate,
		Properties:  p.Settings,
		Jars:        map[string][]string{scenario.Next: next},
		Network:     link.To(p.Site...),
		NodeJars:    map[int32]string{},
	}
	for _, id := range p.Stock {
		spec.NodeJars[id] = framework.StockJars
	}
	if p.Linked != 0 {
		spec.Network = link.To(p.Linked)
	}
	if p.Linked != 0 && p.Mode == versions.ZK {
		spec.First = 1 // the first broker becomes the controller, which network faults must not affect
	}
	return spec
}

// Digests returns the hex SHA-256 of each patched jar by file name.
func Digests(d localkafka.Distribution) (map[string]string, error) {
	out := map[string]string{}
	for _, path := range localtest.PatchedJars(d) {
		data, err := os.ReadFile(path)
		if err != nil {
			return nil, fmt.Errorf("patched jar: %w", err)
		}
		sum := sha256.Sum256(data)
		out[filepath.Base(path)] = hex.EncodeToString(sum[:])
	}
	return out, nil
}
