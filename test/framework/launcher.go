// Package framework provides the fixture for tests that need real Kafka brokers. A test calls [Start] to get a running
// cluster, whose patched jars are built once from the working tree. Programs such as observer-lab use [Launcher]
// directly. The subpackages contain other shared test helpers.
package framework

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/gofrs/flock"

	"observer-patch/internal/localkafka"
	"observer-patch/test/framework/link"
	"observer-patch/test/framework/localtest"
)

// StockJars is the name that selects the unpatched jars in Spec.NodeJars and [localtest.Cluster.SetClasspath].
const StockJars = "stock"

// Launcher starts clusters from one distribution.
type Launcher struct {
	localkafka.Distribution
	// ArchiveDir is an existing directory for the JVM's class data archive of the patched jars. The first cluster creates
	// the archive, which halves the CPU time needed to start a node. Processes may share the directory.
	ArchiveDir string
}

// PatchedJars returns the paths of the bundle's jars.
func (l Launcher) PatchedJars() []string { return localtest.PatchedJars(l.Distribution) }

// Launch starts a cluster in dir. By default, the nodes run the patched jars on the distribution's JDK. The caller must
// close the cluster. If the cluster fails to start, dir is kept and the error includes its path.
func (l Launcher) Launch(
	ctx context.Context, spec localtest.Spec, dir string, log *slog.Logger,
) (*localtest.Cluster, error) {
	if spec.Network != nil {
		if err := link.Available(); err != nil {
			return nil, fmt.Errorf("network faults: %w", err)
		}
	}
	if spec.Java == "" {
		spec.Java = l.JDK.Tool("java")
	}
	jars := map[string][]string{StockJars: l.Stock}
	maps.Copy(jars, spec.Jars)
	spec.Jars = jars
	if spec.Classpath == nil {
		spec.Classpath = l.Patched
		archive, err := l.classArchive(ctx, spec)
		if err != nil {
			return nil, err
		}
		spec.JVMFlags = slices.Concat([]string{localtest.ArchiveFlag + archive}, localkafka.LightStartFlags(), spec.JVMFlags)
	}
	c, err := localtest.Start(ctx, spec, dir, log)
	if err != nil {
		return nil, fmt.Errorf("%w; the logs are in %s", err, dir)
	}
	return c, nil
}

// classArchive returns the path of the class data archive for the spec's mode.
func (l Launcher) classArchive(ctx context.Context, spec localtest.Spec) (string, error) {
	archive := filepath.Join(l.ArchiveDir, fmt.Sprintf("%s-jdk%s.jsa", spec.Mode, l.JDK.Version))
	return archive, createOnce(ctx, archive, func(path string) error {
		return archiveClasses(ctx, spec, filepath.Join(filepath.Dir(path), "cluster"), path)
	})
}

// archiveClasses runs a short-lived broker in dir, which must be absent or empty, and writes its class data archive
// (JEP 350) to the file archive. Only the Mode, Classpath and Java of spec are used.
func archiveClasses(ctx context.Context, spec localtest.Spec, dir, archive string) error {
	c, err := localtest.Start(ctx, localtest.Spec{
		Mode:         spec.Mode,
		Classpath:    spec.Classpath,
		Java:         spec.Java,
		Brokers:      1,
		NodeJVMFlags: map[int32][]string{1: {"-XX:+IgnoreUnrecognizedVMOptions", "-XX:ArchiveClassesAtExit=" + archive}},
	}, dir, slog.New(slog.DiscardHandler))
	if err != nil {
		return fmt.Errorf("create a class data archive: %w", err)
	}
	// Creating a topic loads the classes of a working broker. The JVM writes the archive only on a clean exit.
	err = errors.Join(c.CreateTopic(ctx, "warm-up", [][]int32{{1}}), c.Node(1).Stop(ctx), c.Close())
	if err != nil {
		return fmt.Errorf("create a class data archive: %w", err)
	}
	return nil
}

// createOnce calls create unless target exists. create writes to a temporary path, which is renamed to target on
// success, so an interrupted test never leaves an incomplete target. Concurrent callers in other processes wait for the
// result.
func createOnce(ctx context.Context, target string, create func(path string) error) error {
	if err := os.MkdirAll(filepath.Dir(target), 0o755); err != nil {
		return err
	}
	return withLock(ctx, target+".lock", func() error {
		if _, err := os.Stat(target); !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		stage := target + ".partial"
		if err := errors.Join(os.RemoveAll(stage), os.Mkdir(stage, 0o755)); err != nil {
			return err
		}
		staged := filepath.Join(stage, filepath.Base(target))
		if err := create(staged); err != nil {
			return err
		}
		return errors.Join(os.Rename(staged, target), os.RemoveAll(stage))
	})
}

func withLock(ctx context.Context, path string, do func() error) error {
	lock := flock.New(path)
	if _, err := lock.TryLockContext(ctx, 100*time.Millisecond); err != nil {
		return fmt.Errorf("lock %s: %w", path, err)
	}
	defer lock.Close()
	return do()
}
