package bundle

import (
	"archive/zip"
	"bufio"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"log/slog"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/Masterminds/semver/v3"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/jvm/toolchain"
	"observer-patch/internal/patch"
	"observer-patch/internal/pipeline/compile"
	"observer-patch/internal/pipeline/proof"
	"observer-patch/internal/upstream/maven"
	"observer-patch/internal/upstream/versions"
	"observer-patch/test/framework/mounttest"
)

// fixture builds bundles of a tiny fake Kafka with a fake JDK. All processes of a test share its directory.
type fixture struct {
	dir string // holds the fake Kafka jars, the JDK and the cache
}

// Environment variables that configure a build subprocess.
const (
	childDir  = "BUNDLE_TEST_DIR"
	childOut  = "BUNDLE_TEST_OUT"
	childText = "BUNDLE_TEST_TEXT"
	// childAfter is the delay before the subprocess kills itself. "0s" disables the kill.
	childAfter = "BUNDLE_TEST_AFTER"
)

func TestMain(m *testing.M) {
	if filepath.Base(os.Args[0]) == "java" {
		fakeJVMMain()
		return
	}
	if os.Getenv(childDir) != "" {
		os.Exit(childMain())
	}
	os.Exit(mounttest.Main(m))
}

// childMain is the main function of a build subprocess. It prints the elapsed time.
func childMain() int {
	after, err := time.ParseDuration(os.Getenv(childAfter))
	if err != nil {
		panic(err)
	}
	fx := fixture{os.Getenv(childDir)}
	files, err := render(context.Background(), fx.spec(os.Getenv(childText)))
	if err != nil {
		panic(err)
	}
	began := time.Now()
	if after > 0 {
		time.AfterFunc(after, func() { _ = syscall.Kill(os.Getpid(), syscall.SIGKILL) })
	}
	if err := Write(context.Background(), os.Getenv(childOut), files, ""); err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	fmt.Print(time.Since(began))
	return 0
}

// fakeJVMMain imitates the compile server. Each "class" that it writes contains the source text.
func fakeJVMMain() {
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		parts := strings.Split(lines.Text(), "\x00")
		out := parts[slices.Index(parts, "-d")+1]
		for _, path := range parts {
			if _, class, source := strings.Cut(path, "/src/main/java/"); source {
				text, err := os.ReadFile(path)
				class = filepath.Join(out, strings.TrimSuffix(class, ".java")+".class")
				if err := errors.Join(err, os.MkdirAll(filepath.Dir(class), 0o755), os.WriteFile(class, text, 0o644)); err != nil {
					panic(err)
				}
			}
		}
		fmt.Println(parts[0], "true")
	}
}

const electionsPath = "metadata/src/main/java/k/Elections.java"

func newFixture(t *testing.T, dir string) fixture {
	t.Helper()
	require.NoError(t, os.MkdirAll(filepath.Join(dir, "jdk", "bin"), 0o755))
	self, err := os.Executable()
	require.NoError(t, err)
	program, err := os.ReadFile(self)
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(filepath.Join(dir, "jdk", "bin", "java"), program, 0o755))
	for name, entries := range map[string]map[string]string{
		"kafka-metadata-4.1.0.jar": {
			"k/Elections.class": "old",
			"k/Other.class":     strings.Repeat("another class ", 20000),
		},
		"kafka_2.13-4.1.0.jar": {"NOTICE": "Upstream.\n", "LICENSE": "A license.\n"},
	} {
		f, err := os.Create(filepath.Join(dir, name))
		require.NoError(t, err)
		z := zip.NewWriter(f)
		for _, entry := range slices.Sorted(maps.Keys(entries)) {
			text := []byte(entries[entry])
			w, err := z.CreateRaw(&zip.FileHeader{
				Name:               entry,
				CRC32:              crc32.ChecksumIEEE(text),
				CompressedSize64:   uint64(len(text)),
				UncompressedSize64: uint64(len(text)),
			})
			require.NoError(t, err)
			_, err = w.Write(text)
			require.NoError(t, err)
		}
		require.NoError(t, errors.Join(z.Close(), f.Close()))
	}
	return fixture{dir}
}

// spec returns build inputs for which every output depends on text.
func (fx fixture) spec(text string) Contents {
	var classpath []maven.Artifact
	for _, name := range []string{"kafka-metadata", "kafka_2.13"} {
		path := filepath.Join(fx.dir, name+"-4.1.0.jar")
		content, err := os.ReadFile(path)
		if err != nil {
			panic(err)
		}
		classpath = append(classpath, maven.Artifact{
			Path:   path,
			SHA256: digest(content),
			Coordinates: maven.Coordinates{
				Group:     "org.apache.kafka",
				Artifact:  name,
				Version:   "4.1.0",
				Extension: "jar",
			},
		})
	}
	tree := patch.Tree{Files: []patch.File{{
		Path:   electionsPath,
		Before: []byte("old\n"),
		After:  []byte(text + "\nold\n"),
		Edits: []patch.Edit{
			{Owner: "hook", OldLines: patch.Lines{First: 1}, NewLines: patch.Lines{First: 1, Count: 1}},
		},
	}}}
	diff, err := tree.Diff()
	if err != nil {
		panic(err)
	}
	return Contents{
		Inputs: compile.Inputs{
			Target: versions.Target{
				Release: versions.Release{
					Version:      semver.MustParse("4.1.0"),
					ClassRelease: 17,
					Modes:        []versions.Mode{versions.KRaft},
					Scala:        []string{"2.13"},
				},
				Mode:  versions.KRaft,
				Scala: "2.13",
			},
			Tree:          tree,
			Classpath:     classpath,
			SkipUnpatched: true,
			Log:           slog.New(slog.DiscardHandler),
			JDK:           toolchain.JDK{Home: filepath.Join(fx.dir, "jdk"), Version: "17.0.0"},
		},
		Diff:        diff,
		PatchDigest: digest(diff),
		Tool:        text,
		Verdict:     &proof.Verdict{},
	}
}

// child returns the command for a build subprocess.
func (fx fixture) child(t *testing.T, out, text string, after time.Duration) *exec.Cmd {
	t.Helper()
	self, err := os.Executable()
	require.NoError(t, err)
	cmd := exec.CommandContext(t.Context(), self)
	cmd.Env = append(os.Environ(), "TMPDIR="+fx.dir, childDir+"="+fx.dir, childOut+"="+out, childText+"="+text,
		childAfter+"="+after.String())
	return cmd
}

// readBundle returns the files of a bundle, and fails the test if it is invalid.
func readBundle(t *testing.T, dir string) map[string]string {
	t.Helper()
	b, err := Open(dir)
	require.NoError(t, err)
	files := map[string]string{}
	for name, text := range b.Files {
		files[name] = string(text)
	}
	return files
}

// names lists a directory, including hidden entries.
func names(t *testing.T, dir string) []string {
	t.Helper()
	entries, err := os.ReadDir(dir)
	require.NoError(t, err)
	list := []string{}
	for _, e := range entries {
		list = append(list, e.Name())
	}
	return list
}

// render compiles c with the fake JDK and returns the files of its bundle.
func render(ctx context.Context, c Contents) (map[string][]byte, error) {
	result, err := compile.Direct{}.Compile(ctx, c.Inputs)
	if err != nil {
		return nil, err
	}
	dir, err := os.MkdirTemp("", "jars-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	c.Unconfined = result.Unconfined
	if err := c.RepackJars(result.Modules, dir); err != nil {
		return nil, err
	}
	return c.Render()
}

func writeBundle(ctx context.Context, c Contents, dir string) error {
	files, err := render(ctx, c)
	if err != nil {
		return err
	}
	return Write(ctx, dir, files, "")
}
