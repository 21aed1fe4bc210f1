package classfile

import (
	"fmt"
	"slices"
	"strings"

	"github.com/rogpeppe/go-internal/diff"
)

// line formats an instruction like javap -c, but prints constants instead of their pool indexes, and instruction
// numbers as jump targets. names lists the opcode mnemonics, and name formats a constant.
func (in *instruction) line(names []string, name func(*operand) string) string {
	var out strings.Builder
	if in.wide {
		out.WriteString("wide ")
	}

	out.WriteString(names[in.op])
	switch {
	case in.op == opBipush, in.op == opSipush, in.op == opNewarray, in.op == opRet, isLoadOrStore(in.op):
		fmt.Fprintf(&out, " %d", in.a)
	case in.op == opIinc:
		fmt.Fprintf(&out, " %d %d", in.a, in.b)
	case in.ref != nil:
		out.WriteString(" " + name(in.ref))
		if in.op == opMultianewarray || in.op == opInvokeinterface {
			fmt.Fprintf(&out, " %d", in.a)
		}
	case len(in.keys) > 0 || in.op == opTableswitch || in.op == opLookupswitch:
		for i, key := range in.keys {
			fmt.Fprintf(&out, " %d:%d", key, in.jumps[i+1])
		}
		fmt.Fprintf(&out, " default:%d", in.jumps[0])
	case len(in.jumps) > 0:
		fmt.Fprintf(&out, " %d", in.jumps[0])
	}
	return out.String()
}

// maxLines limits the number of diff lines per field or method.
const maxLines = 30

// diffLines returns the beginning of the unified diff of two lists.
func diffLines(a, b []string) []string {
	text := func(lines []string) []byte { return []byte(strings.Join(append(slices.Clone(lines), ""), "\n")) }
	changes := diff.Diff("a", text(a), "b", text(b))
	if changes == nil {
		return []string{"  the instructions are the same; jump targets, tables or generated methods they use differ"}
	}
	lines := strings.Split(strings.TrimSpace(string(changes)), "\n")[3:] // drop the diff's header
	if more := len(lines) - maxLines; more > 0 {
		lines = append(lines[:maxLines], fmt.Sprintf("… %d more lines", more))
	}
	return lines
}

// diff returns a disassembly diff that starts just before the first mismatch.
func (al *alignment) diff() []string {
	names := mnemonics()
	before := min(3, al.failA, al.failB)
	side := func(k *code, from int) []string {
		var lines []string
		for _, in := range k.instructions[from:] {
			lines = append(lines, "  "+in.line(names, func(o *operand) string { return o.text }))
		}
		return lines
	}
	return diffLines(side(al.a, al.failA-before), side(al.b, al.failB-before))
}
