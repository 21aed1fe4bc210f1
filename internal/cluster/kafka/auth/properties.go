package auth

import (
	"cmp"
	"fmt"
	"os"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/samber/lo"
	"golang.org/x/text/encoding/charmap"

	"observer-patch/internal/javaconf"
	"observer-patch/internal/textutil"
)

// Properties is the content of a client.properties. The zero value is an empty file.
type Properties struct {
	written map[string]string // the values as written in the file
	values  map[string]string // the values with ${...} references resolved by config providers
	path    string            // empty unless the file can be read again
	entries map[string]javaconf.Entry
}

// Load reads a client.properties, and applies its config providers. Without a byte order mark, the file is in
// ISO 8859-1, as for Kafka's scripts. Errors include the file's path.
func Load(path string) (Properties, error) { return loadChecked(path, checkNotPlaintextByMistake) }

// LoadServer is like [Load], for the configuration of a broker or a controller.
func LoadServer(path string) (Properties, error) {
	return loadChecked(path, func([]byte, map[string]string) error { return nil })
}

func loadChecked(path string, check func(text []byte, written map[string]string) error) (Properties, error) {
	text, err := textutil.ReadFile(path, maxFileBytes, charmap.ISO8859_1)
	if err != nil {
		return Properties{}, err
	}

	entries, err := javaconf.ParseEntries(string(text))
	written := javaconf.Values(entries)
	if err := cmp.Or(err, check(text, written)); err != nil {
		return Properties{}, fmt.Errorf("%s: %w", path, err)
	}

	p, err := resolveVariables(written)
	if err != nil {
		return Properties{}, fmt.Errorf("%s: %w", path, err)
	}
	p.entries = entries
	if info, err := os.Stat(path); err == nil && info.Mode().IsRegular() {
		p.path = path
	}
	return p, nil
}

var (
	environmentLine = regexp.MustCompile(`(?m)^[ \t]*(?:export +)?KAFKA_\w+=`)
	protocolLine    = regexp.MustCompile(`(?mi)^[ \t]*[^#!\s].*[=: \t"'](SSL|SASL_SSL|SASL_PLAINTEXT)["',;} \t\r]*$`)
)

// checkNotPlaintextByMistake refuses a file that sets no security.protocol, but was probably meant to. The key may be
// misspelled or have a prefix, or the file may have another format.
func checkNotPlaintextByMistake(text []byte, written map[string]string) error {
	if lo.HasKey(written, "security.protocol") {
		return nil
	}
	if at := environmentLine.FindIndex(text); at != nil {
		return fmt.Errorf("line %d sets an environment variable; write Kafka's own keys, such as "+
			"security.protocol=SSL instead of KAFKA_SECURITY_PROTOCOL=SSL", textutil.LineAt(text, at[0]))
	}
	if at := protocolLine.FindSubmatchIndex(text); at != nil {
		return fmt.Errorf("line %d mentions %s, but the key security.protocol is not set; write security.protocol=%[2]s, "+
			"or security.protocol=PLAINTEXT to connect without it", textutil.LineAt(text, at[0]), text[at[2]:at[3]])
	}
	return nil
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
