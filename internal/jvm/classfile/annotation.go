package classfile

import "strconv"

func (t *attrPrinter) annotations() {
	t.list(t.u2(), func() { t.annotation(maxNesting) })
}

// annotation reads and prints one annotation structure of a class file (JVMS 4.7.16). depth is the remaining nesting
// limit.
func (t *attrPrinter) annotation(depth int) {
	t.constant() // type
	t.list(t.u2(), func() {
		t.constant() // name
		t.elementValue(depth - 1)
	})
}

func (t *attrPrinter) elementValue(depth int) {
	if depth <= 0 {
		t.fail("annotation is nested more than %d deep", maxNesting)
		return
	}

	tag := t.u1()
	t.printf(" %s", strconv.QuoteRune(rune(tag)))
	switch tag {
	case 'B', 'C', 'D', 'F', 'I', 'J', 'S', 'Z', 's', 'c':
		t.constant()
	case 'e':
		t.constant()
		t.constant()
	case '@':
		t.annotation(depth - 1)
	case '[':
		t.list(t.u2(), func() { t.elementValue(depth - 1) })
	default:
		t.fail("element value has unknown tag %d", tag)
	}
}
