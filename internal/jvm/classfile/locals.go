package classfile

import (
	"fmt"
	"slices"
	"strings"
)

// These opcodes delimit the short forms of load and store, such as iload_0, which encode the variable in the opcode.
const (
	opIload0  = 26
	opIstore0 = 59
	opStores  = 79 // the first opcode after the short stores
)

// local returns the long-form opcode and the variable number of an instruction that uses a local variable. For example,
// iload_2 yields iload and 2. ok is false for other instructions.
func (in *instruction) local() (op byte, variable int32, ok bool) {
	switch {
	case isLoadOrStore(in.op), in.op == opIinc, in.op == opRet:
		return in.op, in.a, true
	case in.op >= opIload0 && in.op < opIload0+20:
		return opIload + (in.op-opIload0)/4, int32(in.op-opIload0) % 4, true
	case in.op >= opIstore0 && in.op < opStores:
		return opIstore + (in.op-opIstore0)/4, int32(in.op-opIstore0) % 4, true
	}
	return 0, 0, false
}

// renumbered returns a copy of k with local variable slots numbered in order of first use. Parameters keep their
// slots. Two bodies that are equal after renumbering have the same data flow.
func (k *code) renumbered(parameters int32) *code {
	numbers := make(map[int32]int32)
	out := *k
	out.instructions = make([]instruction, len(k.instructions))
	for i, in := range k.instructions {
		if op, variable, ok := in.local(); ok {
			if variable >= parameters {
				if _, known := numbers[variable]; !known {
					numbers[variable] = parameters + int32(len(numbers))
				}
				variable = numbers[variable]
			}
			in.op = op
			in.a = variable
			in.wide = false
		}
		out.instructions[i] = in
	}
	return &out
}

// withoutLocals removes the metadata that depends on slot numbers: max_locals and the stack map frames.
func withoutLocals(k *code, attrs []string) []string {
	out := slices.DeleteFunc(slices.Clone(attrs), func(line string) bool {
		return strings.HasPrefix(line, "StackMapTable ")
	})
	if len(out) > 0 {
		out[0] = fmt.Sprintf("stack %d", k.stack)
	}
	return out
}

// parameterSlots returns the number of slots taken by the receiver and parameters. A long or double takes two (JVMS
// 2.6.1).
func (m *member) parameterSlots() int32 {
	n := int32(1)
	if m.access&Static != 0 {
		n = 0
	}

	for i := 1; i < len(m.desc) && m.desc[i] != ')'; i++ {
		n++
		switch m.desc[i] {
		case 'J', 'D':
			n++
		case '[', 'L':
			for i < len(m.desc) && m.desc[i] == '[' {
				i++
			}
			if i < len(m.desc) && m.desc[i] == 'L' {
				for i < len(m.desc) && m.desc[i] != ';' {
					i++
				}
			}
		}
	}
	return n
}
