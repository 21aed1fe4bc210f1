package auth

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strconv"
	"strings"
	"time"

	"observer-patch/internal/cluster/kafka/auth/javaconf"
)

// Properties is the content of a client.properties. The zero value is an empty file.
type Properties struct {
	written map[string]string // the values as written in the file
	values  map[string]string // the values with ${...} references resolved by config providers
	path    string            // empty unless the file can be read again
}

// Load reads a client.properties in ISO 8859-1, as Kafka's scripts do, and applies its config providers. Errors include
// the file's path.
func Load(path string) (Properties, error) {
	data, err := os.ReadFile(path)
	if err != nil {
		return Properties{}, err
	}

	written, err := javaconf.ReadProperties(data)
	if err != nil {
		return Properties{}, fmt.Errorf("%s: %w", path, err)
	}

	p, err := resolveVariables(written)
	if err != nil {
		return Properties{}, fmt.Errorf("%s: %w", path, err)
	}
	if info, err := os.Stat(path); err == nil && info.Mode().IsRegular() {
		p.path = path
	}
	return p, nil
}

// Get returns the value of key, trimmed as by Kafka's ConfigDef, or "" if it is not set.
func (p Properties) Get(key string) string { return trim(p.values[key]) }

// trim is Java's String.trim, which keeps Unicode spaces.
func trim(s string) string { return strings.TrimFunc(s, func(r rune) bool { return r <= ' ' }) }

func (p Properties) has(key string) bool {
	_, ok := p.values[key]
	return ok
}

func (p Properties) isBlank(key string) bool { return p.has(key) && p.Get(key) == "" }

func (p Properties) isTrue(key string) bool { return strings.EqualFold(p.Get(key), "true") }

// optional is like Get, but returns nil if key is not set.
func (p Properties) optional(key string) *string {
	if !p.has(key) {
		return nil
	}
	return new(p.Get(key))
}

// List returns the items of a comma-separated value.
func (p Properties) List(key string) []string { return splitCommas(p.Get(key)) }

func splitCommas(text string) (items []string) {
	for item := range strings.SplitSeq(text, ",") {
		item = trim(item)
		if item != "" {
			items = append(items, item)
		}
	}
	return items
}

// duration parses an integer number of units.
func (p Properties) duration(key string, unit, fallback time.Duration) (time.Duration, error) {
	if !p.has(key) {
		return fallback, nil
	}
	n, err := strconv.ParseInt(p.Get(key), 10, 32)
	if err != nil || n < 0 {
		return 0, p.errorf(key, "expected a non-negative integer")
	}
	return time.Duration(n) * unit, nil
}

// withPrefix returns the entries whose keys start with prefix, without the prefix.
func (p Properties) withPrefix(prefix string) map[string]string {
	entries := map[string]string{}
	for key, value := range p.values {
		if name, found := strings.CutPrefix(key, prefix); found && name != "" {
			entries[name] = value
		}
	}
	return entries
}

// errorf returns an error that quotes key and its value, so key must not hold a secret. It quotes the value as written
// in the file, because a resolved ${...} reference may be a secret.
func (p Properties) errorf(key, format string, args ...any) error {
	return fmt.Errorf("%s=%s: %w", key, Redact(trim(p.written[key])), fmt.Errorf(format, args...))
}

// Redact removes possible secrets from a value for an error message. It cuts the value at the first separator, because
// a stray backslash in a properties file appends the next line, which may contain a password. It omits a very long
// value entirely, because that may be a Base64-encoded key store that was pasted in place of a path.
func Redact(value string) string {
	const maxShown = 300
	end := strings.IndexAny(value+"=", "= \t\n")
	for _, secret := range []string{".password:", ".secret:", ".passphrase:"} {
		if i := strings.Index(value[:end], secret); i >= 0 {
			end = i
		}
	}

	if end > maxShown {
		end = 0
	}
	if end == len(value) {
		return value
	}
	return value[:end] + "..."
}

// readFile reads the file whose path is the value of key.
func (p Properties) readFile(key string) ([]byte, error) {
	data, err := os.ReadFile(p.Get(key))
	if err != nil {
		return nil, p.errorf(key, "%v", withoutPath(err))
	}
	return data, nil
}

func withoutPath(err error) error {
	if pathErr, ok := errors.AsType[*fs.PathError](err); ok {
		return pathErr.Err
	}
	return err
}

// systemProperties returns the -D options that a JVM started by Kafka's scripts would have. The last one wins.
func systemProperties() Properties {
	values := map[string]string{}
	for _, name := range []string{"JAVA_TOOL_OPTIONS", "JDK_JAVA_OPTIONS", "KAFKA_OPTS"} {
		for word := range strings.FieldsSeq(os.Getenv(name)) {
			if option, found := strings.CutPrefix(word, "-D"); found {
				key, value, _ := strings.Cut(option, "=")
				values[key] = strings.Trim(value, `"'`)
			}
		}
	}
	return literal(values)
}

// literal returns properties to which no config provider applies.
func literal(values map[string]string) Properties { return Properties{written: values, values: values} }
