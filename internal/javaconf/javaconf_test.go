package javaconf_test

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/javaconf"
)

// The cases follow the documentation of java.util.Properties.load.
func TestReadProperties(t *testing.T) {
	tests := []struct {
		name       string
		text, want string
	}{
		{name: "a colon as the separator", text: " k : v ", want: "v "},
		{name: "white space as the separator", text: "k\tv=w", want: "v=w"},
		{name: "a comment is not continued", text: "# a\\\nk=v\n! b", want: "v"},
		{name: "a continuation", text: "k=a\\\r\n   #b", want: "a#b"},
		{name: "an escaped backslash does not continue the line", text: "k=a\\\\\n", want: `a\`},
		{name: "escapes", text: `k=\t\b\ud83d\ude00`, want: "\tb😀"},
		{name: "ISO 8859-1", text: "k=\xe9", want: "é"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			values, err := javaconf.ReadProperties([]byte(test.text))

			require.NoError(t, err)
			assert.Equal(t, map[string]string{"k": test.want}, values)
		})
	}
}

func TestParseJAAS(t *testing.T) {
	tests := []struct {
		name string
		text string
		// want is the value of the option k. It is empty for a syntax error.
		want string
	}{
		{name: "comments", text: "a.B /* c */ REQUIRED k=v; // d", want: "v"},
		{name: "escapes", text: `a.B optional k="\101\t\";";`, want: "A\t\";"},
		{name: "an unknown flag", text: "a.B needed k=v;"},
		{name: "a number needs quotes", text: "a.B required k=1;"},
		{name: "two modules", text: "a.B required k=v; a.C required;"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			module, err := javaconf.ParseJAAS(test.text)

			assert.Equal(t, test.want == "", err != nil, err)
			assert.Equal(t, test.want, module.Options["k"])
		})
	}
}

func TestParseJAASFile(t *testing.T) {
	tests := []struct {
		name string
		text string
		// modules is 0 for a syntax error.
		modules int
	}{
		{name: "several modules and sections", text: "A { a required; b optional; }; B { c required; };", modules: 2},
		{name: "a repeated section", text: "A { a required; }; A { b required; };"},
		{name: "no final semicolon", text: "A { a required; }"},
		{name: "a module without a flag", text: "A { a; };"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			sections, err := javaconf.ParseJAASFile(test.text)

			assert.Equal(t, test.modules == 0, err != nil, err)
			assert.Len(t, sections["A"], test.modules)
		})
	}
}

func TestJAASErrorsHaveTheirLine(t *testing.T) {
	_, err := javaconf.ParseJAASFile("KafkaClient {\n  M required\n  password;\n};")
	assert.ErrorContains(t, err, "line 3: expected MODULE")
	_, err = javaconf.ParseJAASFile("KafkaClient {\n  M required;\n}")
	assert.ErrorContains(t, err, "line 3: expected sections")

	for text, want := range map[string]int{
		"A {\n  M required\n  password=“secret”;\n};": 3,
		"A {\n\u00a0M required;\n};":                  2,
		`M required password="“secret”";`:             0,
	} {
		line, err := javaconf.CheckPlain(text)
		assert.Equal(t, want, line, text)
		assert.Equal(t, want > 0, err != nil, text)
	}
}

func TestFormattedPropertiesAreReadBack(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	alphabet := []rune(" \t\n\r\\#=:ué𝄞")
	for range 1000 {
		value := make([]rune, random.IntN(8))
		for i := range value {
			value[i] = alphabet[random.IntN(len(alphabet))]
		}
		want := map[string]string{"a.b": string(value), "c": "d"}

		got, err := javaconf.ReadProperties([]byte(javaconf.FormatProperties(want)))
		require.NoError(t, err)
		require.Equal(t, want, got)
	}
}
