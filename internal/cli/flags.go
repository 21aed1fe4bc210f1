package cli

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"observer-patch/internal/errkind"
	"observer-patch/internal/jvm/toolchain"
	"observer-patch/internal/patch"
	"observer-patch/internal/pipeline"
	"observer-patch/internal/upstream"
	"observer-patch/internal/upstream/release"
)

// selection are the flags that choose targets: --version, --mode, --scala.
type selection struct {
	versions    []string
	mode, scala string
}

// of lets a command take versions as arguments, too: build 4.1.0.
func (s *selection) of(cmd *cobra.Command) {
	s.flags(cmd.Flags())
	cmd.Args = func(_ *cobra.Command, args []string) error {
		s.versions = append(s.versions, args...)
		return nil
	}
}

func (s *selection) flags(f *pflag.FlagSet) {
	f.StringArrayVar(&s.versions, "version", nil, versionsHelp)
	f.StringVar(&s.mode, "mode", "", "zk, kraft, both or all; default: the release's first")
	f.StringVar(&s.scala, "scala", "", "2.12, 2.13 or all; default: the release's first")
}

const versionsHelp = "release (4.1.0), range (\">=3.6.2 <4.2\"), latest or all; may be given several times"

// targets returns what the flags choose, in the order of the matrix. It refuses 4.1 if there are several such releases.
func (s *selection) targets(m *release.Matrix) ([]release.Target, error) {
	for _, expr := range s.versions {
		if r, err := m.Select(expr); err == nil && len(r) > 1 && shortVersion.MatchString(expr) {
			return nil, errkind.Invalid.Errorf("which %s? There are %s; '~%[1]s' selects all of them", expr, strings.ReplaceAll(joined(r), " ", ", "))
		}
	}
	return m.Targets(s.versions, s.mode, s.scala)
}

// shortVersion is a range that looks like one release.
var shortVersion = regexp.MustCompile(`^[0-9]+(\.[0-9]+)?$`)

// sourceFlags select where upstream's files come from, and which patches are applied to them.
type sourceFlags struct {
	gitURL, dir string
	offline     bool
	// policy starts as the command's default; --source overrides it.
	policy upstream.Policy
	// with and only are the files of --with-patch and --only-patch.
	with, only string
}

func (s *sourceFlags) flags(f *pflag.FlagSet) {
	f.Func("source", "take upstream's sources only from this `origin`: git or maven", func(value string) error {
		policy, ok := map[string]upstream.Policy{"git": upstream.OnlyGit, "maven": upstream.OnlyMaven}[value]
		if !ok {
			return errors.New("expected git or maven")
		}
		s.policy = policy
		return nil
	})
	f.StringVar(&s.dir, "dir", "", "take upstream's sources from this directory")
	f.StringVar(&s.gitURL, "git-url", "", "clone the release's tag from this repository: a URL or a path")
	f.BoolVar(&s.offline, "offline", false, "use only what is in the cache and the local Maven repository")
}

// withFlag adds --with-patch.
func (s *sourceFlags) withFlag(f *pflag.FlagSet) {
	f.Func("with-patch", "apply the unified diff in this `file` before the observer patch", func(name string) error {
		if s.with != "" {
			return errors.New("it can be given only once; put all your changes into one diff")
		}
		s.with = name
		return nil
	})
}

// open returns the pipeline that the flags configure, and the selected targets.
func (s *sourceFlags) open(env *Env, sel *selection) (*pipeline.Pipeline, []release.Target, error) {
	p, err := s.newPipeline(env)
	if err != nil {
		return nil, nil, err
	}
	targets, err := sel.targets(p.Upstream.Matrix)
	return p, targets, err
}

func (s *sourceFlags) newPipeline(env *Env) (p *pipeline.Pipeline, err error) {
	if s.with != "" && s.only != "" {
		return nil, errkind.Invalid.Errorf("--only-patch replaces this tool's patch, and --with-patch adds to it; expected one of them")
	}
	p = &pipeline.Pipeline{Tool: env.Version, Log: env.Log}
	if p.CustomPatch, err = readPatch("--only-patch", s.only); err != nil {
		return nil, err
	}
	if p.ExtraPatch, err = readPatch("--with-patch", s.with); err != nil {
		return nil, err
	}
	if p.ExtraPatch != nil { // its name becomes part of file names and documents
		p.ExtraPatch.Name = notWord.ReplaceAllString(filepath.Base(s.with), "-")
	}
	if p.Catalog, err = env.catalog(); err != nil {
		return nil, err
	}
	p.Upstream, err = s.newClient(env)
	return p, err
}

func (s *sourceFlags) newClient(env *Env) (*upstream.Client, error) {
	opts := upstream.Options{
		Policy: s.policy, Dir: s.dir, GitURL: s.gitURL, Offline: s.offline, MavenProgress: env.Err, Log: env.Log,
		OnFallback: func(reason error) {
			fmt.Fprintf(env.Err, "git is unreachable (%s); using Maven's sources\n", printable(reason.Error()))
		},
	}
	if s.gitURL != "" && s.policy == upstream.PreferMaven {
		opts.Policy = upstream.OnlyGit
	}
	if isTerminal(env.Err) { // git's counter rewrites its line, which would clutter a log
		opts.GitProgress = plainText{env.Err, "\r\n\t"}
	}
	return upstream.New(env.Data, opts)
}

var notWord = regexp.MustCompile(`[^\w.+-]+`)

// readPatch reads the diff that a flag names. It returns nil if the flag is not set.
func readPatch(flag, file string) (*patch.ExtraPatch, error) {
	if file == "" {
		return nil, nil
	}
	text, err := os.ReadFile(file)
	switch {
	case err == nil:
		return &patch.ExtraPatch{Name: file, Text: text}, nil
	case errors.Is(err, fs.ErrNotExist):
		err = fmt.Errorf("%s does not exist", file)
	case errors.Is(err, syscall.EISDIR):
		err = fmt.Errorf("%s is a directory; expected a file with a unified diff", file)
	}
	return nil, errkind.Invalid.Errorf("%s: %w", flag, err)
}

// compilerFlags choose the JDK.
type compilerFlags struct{ toolchain.JDKRequirement }

func (c *compilerFlags) flags(f *pflag.FlagSet) {
	f.StringVar(&c.Home, "jdk", "", "JDK directory; default: the first usable of JAVA_HOME, PATH, usual directories")
	f.BoolVar(&c.AnyVersion, "any-jdk", false, "accept an unsupported JDK version; recorded in the provenance")
}
