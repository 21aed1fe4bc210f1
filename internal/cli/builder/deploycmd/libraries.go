package deploycmd

import (
	"fmt"
	"io"
	"path"
	"strings"

	"github.com/samber/lo"
	"github.com/spf13/pflag"

	"observer-patch/internal/cli/builder/cmdutil"
	"observer-patch/internal/deploy/libs"
	"observer-patch/internal/recipe"
	"observer-patch/internal/textutil"
)

// libraryFlags are the flags that image and tarball share.
type libraryFlags struct {
	recipe.Libraries
	offline bool
}

func (l *libraryFlags) addFlags(f *pflag.FlagSet) {
	f.StringArrayVar((*[]string)(&l.Replace), "replace-library", nil,
		"upgrade a library, given as for --add-library, or a whole Maven group, given as GROUP=VERSION; repeatable")
	f.StringArrayVar(&l.Add, "add-library", nil,
		"add a library: GROUP:ARTIFACT:VERSION or a .jar file, optionally followed by @sha256:DIGEST; repeatable")
	f.BoolVar(&l.AllowDowngrade, "allow-downgrade", false, "let --replace-library install an older version")
	f.StringArrayVar(&l.ARM64Exceptions, "arm64-exception", nil,
		"allow jars matching this pattern to lack arm64 support; repeatable")
	f.BoolVar(&l.offline, "offline", false, "take libraries only from the local Maven repository")
}

// newPackager returns the packager that the flags configure.
func (l *libraryFlags) newPackager(env *cmdutil.Env) (*recipe.Packager, error) {
	source := cmdutil.SourceFlags{Offline: l.offline}
	client, err := source.NewClient(env)
	return &recipe.Packager{Upstream: client, Tool: env.Version}, err
}

// printLibraries prints the library changes and warnings in r. format must contain two verbs, for a label and a text.
func printLibraries(w io.Writer, format string, r libs.Report) {
	for _, replaced := range r.Replacements {
		change := replaced.New.Name + " added"
		if !replaced.IsAddition() {
			change = replaced.New.Name + " instead of " + path.Base(replaced.Old.Name)
		}
		fmt.Fprintf(w, format, "library", change+", SHA-256 "+replaced.New.Digest["sha256"])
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

	if len(r.Unlicensed) > 0 {
		names := lo.Map(r.Unlicensed, func(ref string, _ int) string { return path.Base(ref) })
		fmt.Fprintf(w, format, "warning", fmt.Sprintf("no license is known for %s of the SBOM: %s",
			textutil.Count(len(names), "component"), strings.Join(names, ", ")))
	}

	for _, warning := range r.Warnings {
		fmt.Fprintf(w, format, "warning", warning)
	}
}
