package deploycmd

import (
	"context"
	"fmt"
	"io"
	"path"
	"regexp"
	"strings"

	"github.com/samber/lo"
	"github.com/spf13/pflag"

	"observer-patch/internal/cli/cmdutil"
	"observer-patch/internal/deploy/libs"
	"observer-patch/internal/errkind"
	"observer-patch/internal/pipeline/bundle"
	"observer-patch/internal/upstream"
	"observer-patch/internal/upstream/maven"
	"observer-patch/internal/upstream/release"
)

const replaceLibraryHelp = `--replace-library exchanges a library such as Jetty or lz4-java for another version.
If it matches no jar, or the jars would no longer link, nothing is written (exit code 5).`

// libraryFlags are the flags that image and tarball share.
type libraryFlags struct {
	replace    []string
	exceptions []string
	offline    bool
}

func (l *libraryFlags) addFlags(f *pflag.FlagSet) {
	f.StringArrayVar(&l.replace, "replace-library", nil, "replace a library by this one: GROUP:ARTIFACT:VERSION or "+
		"a .jar file, optionally followed by @sha256:DIGEST; repeat it for several")
	f.StringArrayVar(&l.exceptions, "arm64-exception", nil, "accept this jar although its native code does not load "+
		"on arm64: a file name, or a pattern such as 'bc-fips-*'; repeat it for several")
	f.BoolVar(&l.offline, "offline", false, "take libraries only from the local Maven repository")
}

var sha256Digest = regexp.MustCompile(`^[0-9a-f]{64}$`)

// parseLibrary parses a value of --replace-library.
func parseLibrary(text string) (l libs.Library, err error) {
	source, digest, pinned := strings.Cut(text, "@sha256:")
	l.SHA256 = strings.ToLower(digest)
	if pinned && !sha256Digest.MatchString(l.SHA256) {
		return l, fmt.Errorf("expected 64 hexadecimal digits after @sha256:, found %q", digest)
	}
	if libs.IsJar(source) {
		l.File = source
		return l, nil
	}
	l.Coordinates, err = release.ParseCoordinates(source)
	if err != nil || l.Coordinates.Extension != "jar" {
		return l, fmt.Errorf("expected a .jar file or GROUP:ARTIFACT:VERSION[:jar:CLASSIFIER], such as "+
			"at.yawk.lz4:lz4-java:1.10.1; found %q", source)
	}
	return l, nil
}

// resolve validates the flags, and downloads the libraries that are given by coordinates.
func (l *libraryFlags) resolve(ctx context.Context, env *cmdutil.Env) (libs.Options, error) {
	options := libs.Options{ARM64Exceptions: l.exceptions}
	for _, pattern := range l.exceptions {
		if _, err := path.Match(pattern, ""); err != nil || pattern == "" || strings.Contains(pattern, "/") {
			return options, errkind.Invalid.Errorf("--arm64-exception %q: expected the name of a jar without its "+
				"directory, or a pattern such as 'bc-fips-*'", pattern)
		}
	}
	var wanted []maven.Coordinates
	for _, text := range l.replace {
		library, err := parseLibrary(text)
		if err != nil {
			return options, errkind.Invalid.Errorf("--replace-library: %w", err)
		}
		options.Libraries = append(options.Libraries, library)
		if library.File == "" {
			wanted = append(wanted, library.Coordinates)
		}
	}
	lock, err := upstream.LoadLock(env.Data)
	if err != nil {
		return options, err
	}
	options.Catalog = bundle.NewCatalog(lock)
	if len(wanted) == 0 {
		return options, nil
	}
	found, err := l.download(ctx, env, lo.Uniq(wanted))
	if err != nil {
		return options, fmt.Errorf("--replace-library: %w", err)
	}
	for i := range options.Libraries {
		if library := &options.Libraries[i]; library.File == "" {
			library.File = found[library.Coordinates].Path
		}
	}
	return options, nil
}

// download fetches artifacts with the user's Maven settings, and verifies those that versions.lock pins.
func (l *libraryFlags) download(
	ctx context.Context, env *cmdutil.Env, wanted []maven.Coordinates,
) (map[maven.Coordinates]maven.Artifact, error) {
	client, err := upstream.New(env.Data, upstream.Options{Offline: l.offline, MavenProgress: env.Err, Log: env.Log})
	if err != nil {
		return nil, err
	}
	resolver, err := client.Maven()
	if err != nil {
		return nil, err
	}
	var locked []release.LockedArtifact
	var unlocked []maven.Coordinates
	for _, c := range wanted {
		if digest, ok := client.Lock.Digests[c]; ok {
			locked = append(locked, release.LockedArtifact{Coordinates: c, Digest: digest})
		} else {
			unlocked = append(unlocked, c)
		}
	}
	verified, err := resolver.Resolve(ctx, locked)
	if err != nil {
		return nil, err
	}
	others, err := resolver.ResolveUnlocked(ctx, unlocked)
	return lo.KeyBy(append(verified, others...), func(a maven.Artifact) maven.Coordinates { return a.Coordinates }), err
}

// printLibraries writes the lines of a report. format takes a label and a text.
func printLibraries(w io.Writer, format string, r libs.Report) {
	for _, replaced := range r.Replacements {
		fmt.Fprintf(w, format, "library", fmt.Sprintf("%s instead of %s, SHA-256 %s",
			replaced.New.Name, path.Base(replaced.Old.Name), replaced.New.Digest["sha256"]))
	}
	if r.ARM64 != nil {
		fmt.Fprintf(w, format, "arm64",
			fmt.Sprintf("all jars of the Kafka home checked, %d with native libraries", len(r.ARM64)))
	}
	for _, name := range r.Excepted {
		fmt.Fprintf(w, format, "excepted", name+" fails the arm64 check")
	}
	if len(r.Unidentified) > 0 {
		names := lo.Map(r.Unidentified, func(name string, _ int) string { return path.Base(name) })
		fmt.Fprintf(w, format, "warning", "scanners skip these jars in the SBOM, because their Maven coordinates are "+
			"unknown: "+strings.Join(names, ", "))
	}
	for _, warning := range r.Warnings {
		fmt.Fprintf(w, format, "warning", warning)
	}
}
