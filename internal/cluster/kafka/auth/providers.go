package auth

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"observer-patch/internal/javaconf"
)

// variable matches ${provider:[path:]key} (KIP-297).
var variable = regexp.MustCompile(`\$\{([^}:]*):(?:([^}:]*):)?([^}]*)\}`)

// provider is a ConfigProvider.
type provider func(path, key string) (value string, found bool, err error)

// resolveVariables applies the providers in config.providers once (KIP-421). As in Java, a reference to an unknown
// provider or key remains as it is.
func resolveVariables(written map[string]string) (Properties, error) {
	p := Properties{written: written, values: maps.Clone(written)}
	providers := map[string]provider{}
	for _, name := range p.List("config.providers") {
		if prefix := "config.providers." + name; p.has(prefix + ".class") {
			var err error
			if providers[name], err = newProvider(p, prefix); err != nil {
				return Properties{}, err
			}
		}
	}

	var failure error
	for _, key := range slices.Sorted(maps.Keys(written)) {
		p.values[key] = variable.ReplaceAllStringFunc(written[key], func(reference string) string {
			parts := variable.FindStringSubmatch(reference)
			name := parts[1]
			path := parts[2]
			lookUp := providers[name]
			if lookUp == nil {
				return reference
			}

			value, found, err := lookUp(path, parts[3])
			if err != nil {
				failure = fmt.Errorf("config provider %s: %s: %w", name, Redact(path), withoutPath(err))
			}
			if err != nil || !found {
				return reference
			}
			return value
		})
	}
	return p, failure
}

func newProvider(p Properties, prefix string) (provider, error) {
	const (
		pkg       = "org.apache.kafka.common.config.provider."
		allowlist = "org.apache.kafka.automatic.config.providers"
	)
	class := p.Get(prefix + ".class")
	if system := systemProperties(); system.has(allowlist) && !slices.Contains(system.List(allowlist), class) {
		return nil, p.errorf(prefix+".class", "not allowed; add it to -D%s", allowlist)
	}

	switch class {
	case pkg + "FileConfigProvider":
		return restrictPaths(p, prefix+".param.allowed.paths", lookUpInFile)
	case pkg + "DirectoryConfigProvider":
		return restrictPaths(p, prefix+".param.allowed.paths", lookUpInDirectory)
	case pkg + "EnvVarConfigProvider":
		return newEnvProvider(p, prefix+".param.allowlist.pattern")
	}
	return nil, p.errorf(prefix+".class", noCustomClasses)
}

// restrictPaths applies allowed.paths (KIP-993).
func restrictPaths(p Properties, key string, lookup provider) (provider, error) {
	allowed := p.List(key)
	for _, path := range allowed {
		if _, err := os.Stat(path); err != nil || !filepath.IsAbs(path) {
			return nil, p.errorf(key, "expected absolute paths that exist")
		}
	}

	return func(path, key string) (string, bool, error) {
		if path != "" && len(allowed) == 0 {
			return lookup(path, key)
		}
		for _, root := range allowed {
			if relative, err := filepath.Rel(root, path); err == nil && filepath.IsLocal(relative) {
				return lookup(filepath.Clean(path), key)
			}
		}
		return "", false, nil
	}, nil
}

// lookUpInFile implements FileConfigProvider. It reads the file as UTF-8, whereas [Load] uses ISO 8859-1.
func lookUpInFile(path, key string) (string, bool, error) {
	data, err := readText(path)
	if err != nil {
		return "", false, err
	}
	values, err := javaconf.ParseProperties(string(data))
	value, found := values[key]
	return value, found, err
}

func lookUpInDirectory(dir, name string) (string, bool, error) {
	path := filepath.Join(dir, name)
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() || strings.Contains(name, "/") {
		return "", false, nil
	}
	data, err := readText(path)
	return string(data), true, err
}

func newEnvProvider(p Properties, patternKey string) (provider, error) {
	allowed, err := regexp.Compile("^(?:" + p.values[patternKey] + ")$")
	if err != nil {
		return nil, p.errorf(patternKey, "expected a regular expression in RE2 syntax")
	}

	return func(path, name string) (string, bool, error) {
		if path != "" {
			return "", false, errors.New("expected ${PROVIDER:VARIABLE}, without a path or a default")
		}
		value, found := os.LookupEnv(name)
		return value, found && (!p.has(patternKey) || allowed.MatchString(name)), nil
	}, nil
}
