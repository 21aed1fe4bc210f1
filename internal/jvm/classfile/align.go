package classfile

import (
	"slices"
	"strings"
)

// alignment pairs the instructions of two method bodies. Each pair gets a label, so branch targets, frames and tables
// can be compared independently of bytecode offsets. idioms counts the known, harmless differences between compilers
// that were tolerated; see idiom.go.
type alignment struct {
	a      *code
	b      *code
	labelA []int32
	labelB []int32
	idioms map[string]int
	// failA and failB are the indexes of the first mismatching instructions in a and b, or -1 if there is no mismatch.
	failA int
	failB int
}

// align pairs the instructions of a and b in one pass. The callback pair reports whether the compiler-generated method
// x, which a refers to, may correspond to the method y, which b refers to.
func align(a, b *code, pair func(x, y string) bool) *alignment {
	al := &alignment{
		a:      a,
		b:      b,
		idioms: make(map[string]int),
		failA:  -1,
		failB:  -1,
		labelA: make([]int32, len(a.instructions)+1),
		labelB: make([]int32, len(b.instructions)+1),
	}

	targetsA := a.branchTargets()
	targetsB := b.branchTargets()
	i := 0
	j := 0
	label := int32(0)
	for i < len(a.instructions) && j < len(b.instructions) {
		x := &a.instructions[i]
		y := &b.instructions[j]
		al.labelA[i] = label
		al.labelB[j] = label
		idiom, same := match(x, y, pair)
		switch {
		case same:
			if idiom != "" {
				al.idioms[idiom]++
			}
		case areEquivalentNullChecks(a.nullCheck(i, targetsA), b.nullCheck(j, targetsB)):
			al.idioms[idiomNullCheck]++
		case a.isErasureCast(i, targetsA) && y.op != opCheckcast:
			al.idioms[idiomCheckcast]++
			i++
			continue
		case b.isErasureCast(j, targetsB) && x.op != opCheckcast:
			al.idioms[idiomCheckcast]++
			j++
			continue
		default:
			al.failA = i
			al.failB = j
			return al
		}

		i++
		j++
		label++
	}

	al.labelA[len(a.instructions)] = label
	al.labelB[len(b.instructions)] = label
	if i < len(a.instructions) || j < len(b.instructions) {
		al.failA = i
		al.failB = j
		return al
	}

	al.checkJumps()
	return al
}

// checkJumps compares branch targets once all labels are known.
func (al *alignment) checkJumps() {
	paired := make(map[int32]int, len(al.a.instructions))
	for i := range al.a.instructions {
		paired[al.labelA[i]] = i // a skipped cast shares the next instruction's label, so keep the last index
	}

	for j := range al.b.instructions {
		if al.labelB[j+1] == al.labelB[j] {
			continue // a cast that only b has
		}

		i := paired[al.labelB[j]]
		x := al.a.instructions[i].jumps
		y := al.b.instructions[j].jumps
		same := slices.EqualFunc(x, y, func(s, t int) bool { return al.labelA[s] == al.labelB[t] })
		if !same {
			al.failA = i
			al.failB = j
			return
		}
	}
}

func (al *alignment) matches() bool { return al.failA < 0 }

// match reports whether two instructions are equivalent, and by which idiom, if any.
func match(x, y *instruction, pair func(x, y string) bool) (idiom string, same bool) {
	if x.op != y.op {
		if !isLdc(x.op) || !isLdc(y.op) {
			return "", false
		}
		idiom = idiomLdc
	}

	sameOperands := x.wide == y.wide && x.a == y.a && x.b == y.b
	sameCases := slices.Equal(x.keys, y.keys) && len(x.jumps) == len(y.jumps)
	if !sameOperands || !sameCases {
		return "", false
	}
	if x.ref == nil || y.ref == nil {
		return idiom, x.ref == y.ref
	}
	if x.ref.shape != y.ref.shape || len(x.ref.refs) != len(y.ref.refs) {
		return "", false
	}

	for n := range x.ref.refs {
		if !pair(x.ref.refs[n], y.ref.refs[n]) {
			return "", false
		}
	}
	return idiom, true
}

const (
	getClass       = "Method java/lang/Object.getClass:()Ljava/lang/Class;"
	requireNonNull = "Method java/util/Objects.requireNonNull:(Ljava/lang/Object;)Ljava/lang/Object;"
)

// nullCheck returns getClass or requireNonNull if instruction n is that call in the sequence dup, call, pop, and
// otherwise "". The dup and pop distinguish a compiler-generated check from a call in the source.
func (k *code) nullCheck(n int, targets []bool) string {
	if !k.isInStraightLine(n, targets) || k.instructions[n-1].op != opDup || k.instructions[n+1].op != opPop {
		return ""
	}

	in := &k.instructions[n]
	switch {
	case in.op == opInvokevirtual && in.ref.text == getClass:
		return getClass
	case in.op == opInvokestatic && in.ref.text == requireNonNull:
		return requireNonNull
	}
	return ""
}

// areEquivalentNullChecks reports whether two results of nullCheck are different forms of the same check: one is
// getClass, and the other is requireNonNull.
func areEquivalentNullChecks(x, y string) bool { return x != "" && y != "" && x != y }

// isInStraightLine reports whether instruction n is between two others, and neither it nor the next is a branch target.
func (k *code) isInStraightLine(n int, targets []bool) bool {
	return n > 0 && n+1 < len(k.instructions) && !targets[n] && !targets[n+1]
}

// isErasureCast reports whether instruction n casts the reference produced by the preceding call or getfield. Neither
// the cast nor its successor may be a branch target.
func (k *code) isErasureCast(n int, targets []bool) bool {
	if !k.isInStraightLine(n, targets) || k.instructions[n].op != opCheckcast {
		return false
	}
	before := &k.instructions[n-1]
	if before.op != opGetfield && !isInvoke(before.op) {
		return false
	}
	// Only the descriptor of a reference ends with a semicolon (JVMS 4.3).
	return strings.HasSuffix(before.ref.text, ";")
}

// branchTargets marks branch targets and exception handler boundaries.
func (k *code) branchTargets() []bool {
	marks := make([]bool, len(k.instructions)+1)
	for i := range k.instructions {
		for _, target := range k.instructions[i].jumps {
			marks[target] = true
		}
	}

	for _, h := range k.handlers {
		for _, pc := range []int{h.start, h.end, h.target} {
			marks[k.at(pc)] = true
		}
	}
	return marks
}
