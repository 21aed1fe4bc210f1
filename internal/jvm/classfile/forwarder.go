package classfile

import "strings"

// forwardsTo returns the trait that m delegates to if m is a scalac mixin forwarder, and "" otherwise. A forwarder
// only passes its parameters to the trait method of the same name and descriptor.
func (m *member) forwardsTo() string {
	isPlainInstanceMethod := m.code != nil && m.access&Static == 0 && len(m.code.handlers) == 0
	if !isPlainInstanceMethod || len(m.code.instructions) < 3 {
		return ""
	}

	last := len(m.code.instructions) - 1
	call := m.code.instructions[last-1]
	end := m.code.instructions[last]
	callsStatic := call.op == opInvokestatic && call.ref != nil
	returns := opIreturn <= end.op && end.op <= opReturn
	if !callsStatic || !returns {
		return ""
	}

	variable := int32(0)
	for _, in := range m.code.instructions[:last-1] {
		op, v, ok := in.local()
		isLoad := ok && opIload <= op && op <= opAload
		if !isLoad || v != variable {
			return ""
		}
		variable++
		if op == opLload || op == opDload { // a long or a double occupies two slots
			variable++
		}
	}

	if variable != m.parameterSlots() {
		return ""
	}

	trait, _, _ := strings.Cut(strings.TrimPrefix(call.ref.text, "InterfaceMethod "), ".")
	// scalac compiles a trait method to a static method whose name ends in $, with the receiver as the first parameter.
	implementation := symbol(m.name+"$") + ":" + symbol("(L"+trait+";"+strings.TrimPrefix(m.desc, "("))
	if call.ref.text != "InterfaceMethod "+trait+"."+implementation {
		return ""
	}
	return trait
}
