package auth

import (
	"errors"
	"regexp"
	"strings"
)

// loginModule is a parsed sasl.jaas.config entry.
type loginModule struct {
	module  string
	options map[string]string
}

var (
	jaasModule = regexp.MustCompile(`(?is)^\s*([^\s"'=;]+)\s+(?:required|requisite|sufficient|optional)\b(.*);\s*$`)
	jaasOption = regexp.MustCompile(`(?s)^\s*([^\s"'=;]+)\s*=\s*("(?:[^"\\]|\\.)*"|'(?:[^'\\]|\\.)*'|[^\s"'=;]+)`)
	jaasEscape = regexp.MustCompile(`(?s)\\.`)
)

// errJAAS does not quote the input: with unbalanced quotes, any token may be part of a password.
var errJAAS = errors.New(`expected MODULE required name="value" ... ; with one module`)

// parseJAAS reads sasl.jaas.config as Java does (org.apache.kafka.common.security.JaasConfig).
func parseJAAS(text string) (loginModule, error) {
	form := jaasModule.FindStringSubmatch(text)
	if form == nil {
		return loginModule{}, errJAAS
	}
	l := loginModule{module: form[1], options: map[string]string{}}
	for rest := form[2]; strings.TrimSpace(rest) != ""; {
		option := jaasOption.FindStringSubmatch(rest)
		if option == nil {
			return loginModule{}, errJAAS
		}
		rest = rest[len(option[0]):]
		value := option[2]
		if strings.ContainsAny(value[:1], `"'`) {
			value = jaasEscape.ReplaceAllStringFunc(value[1:len(value)-1], func(escaped string) string {
				if i := strings.Index("nrtbf", escaped[1:]); i >= 0 {
					return "\n\r\t\b\f"[i : i+1]
				}
				return escaped[1:]
			})
		}
		l.options[option[1]] = value
	}
	return l, nil
}
