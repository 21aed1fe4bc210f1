package classfile

import "slices"

// alignment pairs the instructions of two method bodies. Each pair gets a label, so branch targets, frames and
// tables can be compared independently of bytecode offsets.
type alignment struct {
	a      *code
	b      *code
	labelA []int32
	labelB []int32
	idioms map[string]int
	// failA and failB index the first mismatch, or are -1.
	failA int
	failB int
}

// align aligns a and b in one pass. pair reports whether two synthetic methods may correspond.
func align(a, b *code, pair func(x, y string) bool) *alignment {
	l := &alignment{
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
		l.labelA[i] = label
		l.labelB[j] = label
		idiom, same := match(x, y, pair)
		switch {
		case same:
			if idiom != "" {
				l.idioms[idiom]++
			}
		case nullChecks(a, b, i, j, targetsA, targetsB):
			l.idioms[idiomNullCheck]++
		case a.isErasureCast(i, targetsA) && !(y.op == opCheckcast):
			l.idioms[idiomCheckcast]++
			i++
			continue
		case b.isErasureCast(j, targetsB) && !(x.op == opCheckcast):
			l.idioms[idiomCheckcast]++
			j++
			continue
		default:
			l.failA = i
			l.failB = j
			return l
		}
		i = i + 1
		j = j + 1
		label = label + 1
	}
	l.labelA[len(a.instructions)] = label
	l.labelB[len(b.instructions)] = label
	if i < len(a.instructions) || j < len(b.instructions) {
		l.failA = i
		l.failB = j
		return l
	}
	l.checkJumps()
	return l
}

// checkJumps compares branch targets once all labels are known.
func (l *alignment) checkJumps() {
	paired := make(map[int32]int, len(l.a.instructions))
	for i := range l.a.instructions {
		paired[l.labelA[i]] = i // the last instruction with a label is the paired one
	}
	for j := range l.b.instructions {
		if l.labelB[j+1] == l.labelB[j] {
			continue // a cast that only b has
		}
		i := paired[l.labelB[j]]
		x := l.a.instructions[i].jumps
		y := l.b.instructions[j].jumps
		same := slices.EqualFunc(x, y, func(s, t int) bool { return l.labelA[s] == l.labelB[t] })
		if !same {
			l.failA = i
			l.failB = j
			return
		}
	}
}

func (l *alignment) matches() bool { return l.failA < 0 }

// match reports whether two instructions are equivalent, and by which idiom, if any.
func match(x, y *instruction, pair func(x, y string) bool) (idiom string, same bool) {
	if x.op != y.op {
		if x.op != opLdc && x.op != opLdcW || y.op != opLdc && y.op != opLdcW {
			return "", false
		}
		idiom = idiomLdc
	}
	if x.wide != y.wide || x.a != y.a || x.b != y.b || !slices.Equal(x.keys, y.keys) || len(x.jumps) != len(y.jumps) {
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

// nullChecks matches the two forms of the sequence dup, null check, pop. The dup and pop distinguish a
// compiler-generated check from a call in the source.
func nullChecks(a, b *code, i, j int, targetsA, targetsB []bool) bool {
	check := func(k *code, n int, targets []bool) (old, found bool) {
		if n == 0 || n+1 >= len(k.instructions) || targets[n] || targets[n+1] ||
			k.instructions[n-1].op != opDup || k.instructions[n+1].op != opPop {
			return false, false
		}
		in := &k.instructions[n]
		old = in.op == opInvokevirtual && in.ref.text == getClass
		return old, old || in.op == opInvokestatic && in.ref.text == requireNonNull
	}
	oldA, okA := check(a, i, targetsA)
	oldB, okB := check(b, j, targetsB)
	return okA && okB && oldA != oldB
}

// isErasureCast reports whether instruction n casts the reference produced by the preceding call or getfield. Neither
// the cast nor its successor may be a branch target.
func (k *code) isErasureCast(n int, targets []bool) bool {
	if n == 0 || n+1 >= len(k.instructions) || k.instructions[n].op != opCheckcast || targets[n] || targets[n+1] {
		return false
	}
	before := &k.instructions[n-1]
	if before.op < opGetfield || before.op > opDynamic || before.op == opGetfield+1 {
		return false
	}
	text := before.ref.text
	return len(text) > 0 && text[len(text)-1] == ';'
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
