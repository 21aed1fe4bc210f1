package classfile

import (
	"encoding/binary"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// This file exports internals for the tests that read jars. Those tests must be in an external package, because package
// jar imports classfile.

var CompareParsed = compareParsed

var javapIndy = regexp.MustCompile(`^(Invoke)?Dynamic #\d+:`)

// WithConstant adds a constant that nothing refers to at the end of the pool.
func WithConstant(b *testing.B, class []byte) []byte {
	b.Helper()
	r := &reader{b: class, at: 8}
	p := readPool(r)
	require.NoError(b, r.err)
	out := slices.Insert(slices.Clone(class), r.at, tagUtf8, 0, 1, 'x')
	binary.BigEndian.PutUint16(out[8:], uint16(len(p.constants)+1))
	return out
}

// Simplify removes the parts of an operand that javap and this package print differently: quotes, constants that need
// escaping, and floating-point values.
func Simplify(operand string) string {
	operand = javapIndy.ReplaceAllStringFunc(operand, func(s string) string { return s[:strings.Index(s, " ")+1] })
	for _, kind := range []string{"float ", "double "} {
		if strings.HasPrefix(operand, kind) {
			return kind
		}
	}
	if text, ok := strings.CutPrefix(operand, "String "); ok {
		for _, r := range text {
			if r < ' ' || r > '~' || r == '\\' || r == '"' || r == '\'' {
				return "String"
			}
		}
		return operand
	}
	return strings.ReplaceAll(operand, `"`, "")
}

// JavapLines disassembles a class into the format that readJavap returns.
func JavapLines(t *testing.T, data []byte) []string {
	t.Helper()
	c, err := parse(data)
	require.NoError(t, err)
	names := mnemonics()
	arrays := map[int32]string{
		4:  "boolean",
		5:  "char",
		6:  "float",
		7:  "double",
		8:  "byte",
		9:  "short",
		10: "int",
		11: "long",
	}
	var lines []string
	for _, m := range c.methods {
		if m.code == nil {
			continue
		}
		k := m.code
		pc := func(i int) int { return k.instructions[i].pc }
		for i := range k.instructions {
			in := k.instructions[i]
			mnemonic := names[in.op]
			operand := ""
			if in.wide {
				mnemonic += "_w"
			}
			switch {
			case in.ref != nil:
				operand = javapOperand(c, in.ref.text)
			case in.op == opNewarray:
				operand = arrays[in.a]
			case in.op == opIinc:
				operand = fmt.Sprintf("%d, %d", in.a, in.b)
			case in.op == opTableswitch || in.op == opLookupswitch:
				for n, key := range in.keys {
					operand += fmt.Sprintf("%d:%d ", key, pc(in.jumps[n+1]))
				}
				operand += fmt.Sprintf("default:%d", pc(in.jumps[0]))
			case len(in.jumps) > 0:
				operand = fmt.Sprint(pc(in.jumps[0]))
			case in.op == opBipush, in.op == opSipush, in.op == opRet, in.op >= opIload && in.op <= opAload,
				in.op >= opIstore && in.op <= opAstore:
				operand = fmt.Sprint(in.a)
			}
			lines = append(lines,
				strings.TrimSpace(fmt.Sprintf("%d %s %s", in.pc, mnemonic, strings.Join(strings.Fields(operand), " "))))
		}
	}
	return lines
}

// javapOperand formats a constant as javap does. It omits bootstrap arguments, and the class name for members of c.
func javapOperand(c *class, text string) string {
	if s, ok := strings.CutPrefix(text, "String "); ok {
		return Simplify("String " + strings.TrimSuffix(strings.TrimPrefix(s, `"`), `"`))
	}
	for _, kind := range []string{"Method ", "Field ", "InterfaceMethod "} {
		if rest, ok := strings.CutPrefix(text, kind+c.this+"."); ok {
			text = kind + rest
		}
	}
	if strings.HasPrefix(text, "InvokeDynamic ") || strings.HasPrefix(text, "Dynamic ") {
		text, _, _ = strings.Cut(text, " {")
	}
	return Simplify(text)
}
