package classfile

import (
	"slices"
	"strings"
)

// Idioms are known differences in the bytecode that compilers emit for the same source. The names appear in
// proof.json.
const (
	// idiomNullCheck: to check the receiver of a method reference or an outer instance, javac 8 emits x.getClass(), and
	// later versions emit Objects.requireNonNull(x) (JDK-8074306).
	idiomNullCheck = "null-check"
	// idiomCheckcast: one compiler emits an unnecessary cast on the erased result of a generic call.
	idiomCheckcast = "redundant-checkcast"
	// idiomLdc: one class loads a constant with ldc and the other with ldc_w, because its pool index differs.
	idiomLdc = "ldc-form"
	// idiomLambdaName: a synthetic method is numbered differently, or is named lambda$null$N by javac 8.
	idiomLambdaName = "lambda-name"
	// idiomParameters: javac 21 and later emit a MethodParameters attribute that only marks unnamed parameters as
	// synthetic or mandated (JDK-8292275).
	idiomParameters = "method-parameters"
	// idiomFrameType: where two branches merge, the stack map frames use different common supertypes, such as Object or
	// Serializable for a String and an ApiError. Only the bytecode verifier reads these types. The instructions and the
	// rest of the frames are the same.
	idiomFrameType = "frame-type"
	// idiomLocals: local variables other than parameters are consistently renumbered. scalac's inliner assigns slots
	// in an order that depends on the other files being compiled. Stack map frames are indexed by slot and read only
	// by the verifier, so they are not compared for such a method.
	idiomLocals = "local-numbers"
	// idiomEnumValues: javac 15 and later build an enum's array of constants in a method $values (JDK-8241798). Earlier
	// versions put the same instructions in the static initializer.
	idiomEnumValues = "enum-values"
	// idiomOuterLast: the constructor of a local class stores the outer instance and the captured variables before
	// anything else. javac 17 begins with the outer instance, and javac 25 ends with it.
	idiomOuterLast = "outer-last"
)

// withOuterFirst returns k with the store of the outer instance moved before those of the captured variables. It
// returns k itself unless k is straight-line code that begins with those stores in the other order.
func (k *code) withOuterFirst() *code {
	const length = 3 // aload_0, the load of a parameter, and putfield
	stores := func(at int, prefix string) bool {
		if at+length > len(k.instructions) {
			return false
		}
		this, value, put := k.instructions[at], k.instructions[at+1], k.instructions[at+2]
		return this.op == opAload0 && opIload <= value.op && value.op <= opAload3 && put.op == opPutfield &&
			strings.HasPrefix(put.ref.text, "Field "+symbol(k.class.this)+"."+prefix)
	}
	at := 0
	for stores(at, "val$") {
		at += length
	}
	if at == 0 || !stores(at, "this$") || !k.isStraight() {
		return k
	}

	moved := *k
	moved.instructions = slices.Concat(k.instructions[at:at+length], k.instructions[:at], k.instructions[at+length:])
	return &moved
}

func (k *code) isStraight() bool {
	jumps := slices.ContainsFunc(k.instructions, func(in instruction) bool { return len(in.jumps) > 0 })
	return !jumps && len(k.handlers) == 0
}

// valuesMethod is where javac 15 and later build the array of an enum's constants.
const valuesMethod = "$values"

// enumValues returns the static initializer with $values inlined, and the key of $values. It returns nil unless c
// is an enum whose $values is straight-line code.
func (c *class) enumValues() (*member, string) {
	methods := byKey(c.methods)
	key := valuesMethod + "()[L" + c.this + ";"
	values := methods[key]
	init := methods["<clinit>()V"]
	if c.super != "java/lang/Enum" || init == nil || init.code == nil || !isInlinable(values) {
		return nil, ""
	}

	body := values.code.instructions
	call := "Method " + symbol(c.this) + "." + valuesMethod + ":" + "()[L" + c.this + ";"
	old := init.code
	at := slices.IndexFunc(old.instructions, func(in instruction) bool {
		return in.op == opInvokestatic && in.ref.text == call
	})

	if at < 0 || body[len(body)-1].op != opAreturn {
		return nil, ""
	}

	body = body[:len(body)-1]
	merged := *old
	merged.stack = max(old.stack, values.code.stack)
	merged.metadata = nil
	merged.debug = nil // instruction indexes have changed
	merged.instructions = slices.Concat(old.instructions[:at], body, old.instructions[at+1:])
	grown := len(body) - 1
	merged.index = slices.Clone(old.index)
	for pc, i := range merged.index {
		if int(i) > at {
			merged.index[pc] = i + int32(grown)
		}
	}

	for i := range merged.instructions {
		jumps := slices.Clone(merged.instructions[i].jumps)
		for n, target := range jumps {
			if target > at {
				jumps[n] = target + grown
			}
		}
		merged.instructions[i].jumps = jumps
	}
	return &member{access: init.access, name: init.name, desc: init.desc, attrs: init.attrs, code: &merged}, key
}

// isInlinable reports whether m, which may be nil, is a generated method whose code can be copied as it is.
func isInlinable(m *member) bool {
	if m == nil || m.code == nil || m.access != private|Static|synthetic || len(m.attrs) > 0 {
		return false
	}
	return m.code.isStraight() && m.code.locals == 0
}

// hasUnnamedParameters reports whether line is a MethodParameters attribute in which all parameters are unnamed.
func hasUnnamedParameters(line string) bool {
	rest, ok := strings.CutPrefix(line, "MethodParameters [")
	if !ok {
		return false
	}
	for part := range strings.SplitSeq(strings.TrimSuffix(rest, "]"), ";") {
		if !strings.HasPrefix(part, " none ") {
			return false
		}
	}
	return true
}
