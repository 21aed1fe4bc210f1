package gradle

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

var (
	// loginError matches a rejected login, a missing credential, and a failure in an init script.
	loginError = regexp.MustCompile(
		`(status code|response code:) 40[13]\b|(Username|Password) (may|must) not be null|Initialization script '`)
	// possibleVariable matches text that may be an environment variable's name: env.NAME or a quoted word.
	possibleVariable = regexp.MustCompile(`(?:["']|env(?:\(\))?\.)([A-Za-z]\w*)`)
)

// sandboxAdvice returns a line break and a line that explains how to pass a credential to Gradle, if the failed build's
// output or the user's init scripts suggest that the sandbox withheld a credential. Otherwise it returns "".
func (w *workspace) sandboxAdvice(output string) string {
	if !w.Tree.HasBuild {
		return "" // the generated build uses none of the user's settings
	}

	withheld := "most environment variables"
	if names := w.withheldVariables(); len(names) > 0 {
		withheld += ", including " + strings.Join(names, " and ") + " from your init scripts"
	} else if !loginError.MatchString(output) {
		return ""
	}
	return "\nTo keep your secrets from build plugins, Gradle runs in a sandbox with its own home directory and " +
		"without " + withheld + ". To pass a credential, use a variable whose name starts with GRADLE_ or " +
		"ORG_GRADLE_PROJECT_, or put it in " + filepath.Join(userHome(), "gradle.properties")
}

// withheldVariables returns the sorted names of the environment variables that the user's init scripts mention, and
// that Gradle does not inherit.
func (w *workspace) withheldVariables() []string {
	passed := map[string]bool{}
	for _, entry := range w.environment() {
		name, _, _ := strings.Cut(entry, "=")
		passed[name] = true
	}

	var names []string
	for _, pattern := range []string{"init.gradle*", "init.d/*"} {
		scripts, _ := filepath.Glob(filepath.Join(userHome(), pattern)) // a failure only makes the advice less specific
		for _, script := range scripts {
			text, _ := os.ReadFile(script)
			for _, match := range possibleVariable.FindAllStringSubmatch(string(text), -1) {
				if name := match[1]; os.Getenv(name) != "" && !passed[name] {
					names = append(names, name)
				}
			}
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}
