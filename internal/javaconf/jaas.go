package javaconf

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"observer-patch/internal/textutil"
)

// LoginModule is an entry of a JAAS configuration, without its control flag.
type LoginModule struct {
	Class   string
	Options map[string]string
}

var errJAAS = errors.New(`expected MODULE required name="value" ... ; (quote every value, and end with a semicolon)`)

// CheckPlain refuses a word that begins with a character from a word processor, and returns its line in the text. Java
// would take it for a letter, and send typographic quotes as a part of the password.
func CheckPlain(text string) (line int, err error) {
	for _, t := range tokenize(fileSyntax, text) {
		if t.isWord && typographic.MatchString(text[t.offset:]) {
			return textutil.LineAt([]byte(text), t.offset), errTypographic
		}
	}
	return 0, nil
}

// typographic also matches the UTF-8 of these characters in a properties file, which is read as ISO 8859-1.
var typographic = regexp.MustCompile(`^(?:[“”„‘’]|Â?\x{a0}|â\x{80})`)

var errTypographic = errors.New("retype the typographic quote or no-break space as a plain one")

// ParseJAAS parses the value of sasl.jaas.config, as org.apache.kafka.common.security.JaasConfig does.
func ParseJAAS(text string) (LoginModule, error) {
	s := tokenize(inlineSyntax, text)
	module, ok := s.module()
	if !ok || len(s) > 0 {
		return LoginModule{}, fmt.Errorf("%w, with one module", errJAAS)
	}
	return module, nil
}

// ParseJAASFile parses a JAAS file (see javax.security.auth.login.Configuration), and returns the modules of each
// section. It does not expand ${...} references.
func ParseJAASFile(text string) (map[string][]LoginModule, error) {
	all := tokenize(fileSyntax, text)
	s := all
	// fail reports the last token that was consumed.
	fail := func(err error) (map[string][]LoginModule, error) {
		return nil, fmt.Errorf("line %d: %w", textutil.LineAt([]byte(text), all[len(all)-len(s)-1].offset), err)
	}

	sections := map[string][]LoginModule{}
	errSection := errors.New("expected sections such as KafkaClient { ... }; with unique names")
	for len(s) > 0 {
		name := s.next()
		if !name.isString || sections[name.text] != nil || !s.accept("{") {
			return fail(errSection)
		}

		for !s.accept("}") {
			module, ok := s.module()
			if !ok {
				return fail(errJAAS)
			}
			sections[name.text] = append(sections[name.text], module)
		}

		if !s.accept(";") {
			return fail(errSection)
		}
	}
	return sections, nil
}

var (
	inlineSyntax = tokenSyntax(`_$`)
	fileSyntax   = tokenSyntax(`_$*`)
	jaasEscape   = regexp.MustCompile(`(?s)\\(?:[0-3][0-7]{2}|[0-7]{1,2}|.)`)
)

// tokenSyntax matches one token of a java.io.StreamTokenizer that has additional word characters.
func tokenSyntax(wordChars string) *regexp.Regexp {
	letters := `a-zA-Z\x{a0}-\x{10ffff}` + wordChars
	return regexp.MustCompile(`(?s)([\x00- ]+|/\*.*?(?:\*/|$)|/[^\r\n]*)` + // a single slash also starts a comment
		`|(-?(?:\d+\.?|\.)\d*|[^"'` + letters + `])` + // number or punctuation
		`|([` + letters + `\d.-]+)` +
		`|"((?:[^"\\\r\n]|\\.)*)"?|'((?:[^'\\\r\n]|\\.)*)'?`) // a line break also ends a string
}

type token struct {
	text     string
	isString bool // a word or a quoted string
	isWord   bool
	offset   int
}

type tokens []token

func tokenize(syntax *regexp.Regexp, text string) tokens {
	var s tokens
	offset := 0
	for _, match := range syntax.FindAllStringSubmatch(text, -1) {
		ignored := match[1]
		symbol := match[2]
		value := strings.Join(match[3:], "")
		if ignored == "" {
			s = append(s, token{
				text:     symbol + jaasEscape.ReplaceAllStringFunc(value, unescapeJAAS),
				isString: symbol == "",
				isWord:   match[3] != "",
				offset:   offset,
			})
		}
		offset += len(match[0])
	}
	return s
}

func unescapeJAAS(escape string) string {
	if code, err := strconv.ParseUint(escape[1:], 8, 8); err == nil {
		return string(rune(code))
	}
	if i := strings.IndexByte("abfnrtv", escape[1]); i >= 0 {
		return "\a\b\f\n\r\t\v"[i : i+1]
	}
	return escape[1:]
}

// next consumes a token. At the end of the input it returns the zero token.
func (s *tokens) next() (t token) {
	if len(*s) > 0 {
		t = (*s)[0]
		*s = (*s)[1:]
	}
	return t
}

// accept consumes the next token if it is the given punctuation.
func (s *tokens) accept(symbol string) bool {
	found := len(*s) > 0 && !(*s)[0].isString && (*s)[0].text == symbol
	if found {
		s.next()
	}
	return found
}

func (s *tokens) module() (LoginModule, bool) {
	class := s.next()
	flag := strings.ToLower(s.next().text)
	isFlag := slices.Contains([]string{"required", "requisite", "sufficient", "optional"}, flag)
	if !class.isString || class.text == "" || !isFlag {
		return LoginModule{}, false
	}

	module := LoginModule{Class: class.text, Options: map[string]string{}}
	for !s.accept(";") {
		name := s.next()
		assigned := s.accept("=")
		value := s.next()
		if !assigned || !value.isString {
			return LoginModule{}, false
		}
		if name.isString {
			module.Options[name.text] = value.text
		}
	}
	return module, true
}
