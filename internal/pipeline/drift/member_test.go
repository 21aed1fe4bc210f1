package drift

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestFindMemberAmongOverloads(t *testing.T) {
	const (
		body        = "    one();\n    two();\n    three();\n  }\n"
		ofInt       = "  void f(int a) {\n" + body
		ofTwo       = "  void f(int a, int b) {\n" + body
		delegator   = "  void f(int a) {\n    f(a, 0);\n  }\n"
		wrappedInt  = "  void f(\n    int a\n  ) {\n" + body
		wrappedLong = "  void f(\n    long b\n  ) {\n" + body
	)

	// Each case gives the methods of a class before and after an upstream change. findMember must locate the first old
	// method in the new class. line is the method's new line number, or 0 if the method was removed.
	for name, test := range map[string]struct {
		before, after string
		line          int
	}{
		"the method is deleted": {ofInt + ofTwo, ofTwo, 0},
		"the method is deleted, and an overload has the same first line": {wrappedInt + wrappedLong, wrappedLong, 0},
		"the method is merged into the overload that called it":          {ofTwo + delegator, ofInt, 2},
		"the signature is wrapped like an overload's signature":          {ofInt + wrappedLong, wrappedInt + wrappedLong, 2},
	} {
		t.Run(name, func(t *testing.T) {
			class := func(members string) []string { return strings.Split("class A {\n"+members+"}", "\n") }
			c := &Change{old: class(test.before), new: class(test.after)}
			c.oldSpan = members(c.old, 2)[0]
			c.Member = strings.TrimSpace(c.old[1])

			c.findMember()
			assert.Equal(t, test.line, c.newSpan.first)
		})
	}
}
