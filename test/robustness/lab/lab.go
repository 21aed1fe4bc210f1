// Package lab runs scenarios on real clusters and stores the evidence.
package lab

import (
	"archive/zip"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"time"

	"observer-patch/internal/localkafka"
	"observer-patch/internal/pipeline/bundle"
	"observer-patch/internal/upstream/release"
	"observer-patch/test/evidence"
	"observer-patch/test/robustness/scenario"
)

// Jars holds the class paths of one release.
type Jars struct {
	// Stock is the published class path. Patched has a bundle's jars substituted.
	Stock, Patched []string
}

// Options configures [Run].
type Options struct {
	Jars Jars
	// Next holds the jars of Plan.Next, for upgrade scenarios.
	Next Jars
	Java string
	// JVMFlags are added to the command line of every node.
	JVMFlags []string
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
	if p.Jars, err = opt.Jars.Digests(); err != nil {
		return run, err
	}
	if p.Generation, err = opt.Jars.generation(); err != nil {
		return run, err
	}
	dir, err := os.MkdirTemp("", "observer-patch-lab-")
	if err != nil {
		return run, fmt.Errorf("directory for a cluster: %w", err)
	}
	spec := localkafka.Spec{
		Mode:        p.Mode,
		Brokers:     p.Brokers,
		Controllers: p.Controllers,
		LogDirs:     p.LogDirs,
		Migratable:  p.Migrate,
		Properties:  p.Settings,
		Java:        opt.Java,
		JVMFlags:    opt.JVMFlags,
		Classpath:   opt.Jars.Patched,
		Jars:        map[string][]string{scenario.Stock: opt.Jars.Stock, scenario.Next: opt.Next.Patched},
		NodeJars:    map[int32]string{},
	}
	for _, id := range p.Stock {
		spec.NodeJars[id] = scenario.Stock
	}
	if p.Linked != 0 {
		if err := localkafka.CanLink(); err != nil {
			return run, fmt.Errorf("%s needs network fault injection: %w", s.ID, err)
		}
		spec.Linked = p.Linked
		if p.Mode == release.ZK {
			spec.First = 1 // the controller, which must not be the broker behind the link
		}
	}
	c, err := localkafka.Start(ctx, spec, dir, opt.Log)
	if err != nil {
		return run, fmt.Errorf("%w; see %s", err, dir)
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

// Digests returns the hex SHA-256 of each patched jar by file name.
func (j Jars) Digests() (map[string]string, error) {
	out := map[string]string{}
	for _, path := range j.Patched {
		if slices.Contains(j.Stock, path) {
			continue
		}
		data, err := os.ReadFile(path)
		if err != nil {
			return nil, fmt.Errorf("patched jar: %w", err)
		}
		sum := sha256.Sum256(data)
		out[filepath.Base(path)] = hex.EncodeToString(sum[:])
	}
	return out, nil
}

var generationProperty = regexp.MustCompile(`(?m)^generation=(\d+)$`)

// generation returns the generation that the first patched jar declares, or 0 if there is none.
func (j Jars) generation() (int, error) {
	i := slices.IndexFunc(j.Patched, func(path string) bool { return !slices.Contains(j.Stock, path) })
	if i < 0 {
		return 0, nil
	}
	jar, err := zip.OpenReader(j.Patched[i])
	if err != nil {
		return 0, fmt.Errorf("%s: %w", j.Patched[i], err)
	}
	defer jar.Close()
	text, err := fs.ReadFile(jar, bundle.PropertiesEntry)
	if err != nil {
		return 0, fmt.Errorf("%s: %w", j.Patched[i], err)
	}
	if match := generationProperty.FindSubmatch(text); match != nil {
		return strconv.Atoi(string(match[1]))
	}
	return 0, nil
}

// Overlay returns stock with the jars in the bundle directory substituted by file name. It fails unless each
// replaces exactly one entry.
func Overlay(stock []string, bundle string) ([]string, error) {
	bundle, err := filepath.Abs(bundle) // nodes run in their own working directories
	if err != nil {
		return nil, fmt.Errorf("bundle: %w", err)
	}
	jars, err := filepath.Glob(filepath.Join(bundle, "*.jar"))
	if err != nil || len(jars) == 0 {
		return nil, fmt.Errorf("no jar in %s: expected a bundle that 'observer-patch build' has written", bundle)
	}
	out := slices.Clone(stock)
	for _, jar := range jars {
		n := 0
		for i, path := range stock {
			if filepath.Base(path) == filepath.Base(jar) {
				out[i] = jar
				n++
			}
		}
		if n != 1 {
			return nil, fmt.Errorf("%s replaces %d jars of the release, expected 1", filepath.Base(jar), n)
		}
	}
	return out, nil
}
