package classfile

import (
	"fmt"
	"strings"
)

// attrPrinter renders an attribute as one canonical line, with constants resolved and bytecode offsets replaced by
// labels. Equal lines mean equivalent attributes.
type attrPrinter struct {
	*reader
	pool  *pool
	label func(pc int) int
	out   strings.Builder
}

func (t *attrPrinter) printf(format string, args ...any) {
	if t.err == nil && t.out.Len() > maxText {
		t.fail("resolves to more than %d bytes", maxText)
	}
	if t.err == nil {
		fmt.Fprintf(&t.out, format, args...)
	}
}

// constant reads a constant pool index and prints the constant, or "none" for 0.
func (t *attrPrinter) constant() {
	i := t.u2()
	if t.err != nil {
		return
	}
	if i == 0 {
		t.printf(" none")
		return
	}

	o, err := t.pool.operand(i)
	if err != nil {
		t.fail("%w", err)
		return
	}
	t.printf(" %s", o.text)
}

func (t *attrPrinter) flags() { t.printf(" 0x%04x", t.u2()) }

// at prints the label of the instruction at bytecode offset pc.
func (t *attrPrinter) at(pc int) {
	label := -1
	if t.label != nil {
		label = t.label(pc)
	}
	if label < 0 {
		t.fail("offset %d is not at an instruction", pc)
		return
	}
	t.printf(" @%d", label)
}

// list prints a bracketed list by calling item count times.
func (t *attrPrinter) list(count int, item func()) {
	t.printf(" [")
	for i := 0; i < count && t.err == nil; i++ {
		if i > 0 {
			t.printf(";")
		}
		item()
	}
	t.printf("]")
}

// resolve decodes an attribute.
func (c *class) resolve(a attribute, label func(int) int) (string, error) {
	t := &attrPrinter{reader: &reader{b: a.data}, pool: c.pool, label: label}
	t.attribute(a.name)
	return t.out.String(), t.done()
}

// attribute decodes a standard (JVMS table 4.7-A) or scalac attribute. Unknown attributes are an error: they may
// contain constant pool indexes, so their bytes cannot be compared.
func (t *attrPrinter) attribute(name string) {
	t.printf("%s", name)
	switch name {
	case "ConstantValue", "Signature", "SourceFile", "NestHost":
		t.constant()
	case "Deprecated", "Synthetic", "Scala":
	case "ScalaSig", "ScalaInlineInfo", "TASTY":
		t.scala(name)
	case "Exceptions", "NestMembers", "PermittedSubclasses":
		t.list(t.u2(), t.constant)
	case "EnclosingMethod":
		t.constant()
		t.constant()
	case "MethodParameters":
		t.list(t.u1(), func() {
			t.constant() // name
			t.flags()
		})
	case "Record":
		t.list(t.u2(), func() {
			t.constant() // name
			t.constant() // descriptor
			t.nested()
		})
	case "AnnotationDefault":
		t.elementValue(maxNesting)
	case "RuntimeVisibleAnnotations", "RuntimeInvisibleAnnotations":
		t.annotations()
	case "RuntimeVisibleParameterAnnotations", "RuntimeInvisibleParameterAnnotations":
		t.list(t.u1(), t.annotations)
	case "StackMapTable":
		t.frames()
	case "LineNumberTable":
		t.list(t.u2(), func() {
			t.at(t.u2())
			t.printf(" line %d", t.u2())
		})
	case "LocalVariableTable", "LocalVariableTypeTable":
		t.list(t.u2(), t.variable)
	default:
		t.fail("it is not supported")
	}
}

// nested decodes the attributes of a record component.
func (t *attrPrinter) nested() {
	for _, a := range t.pool.readAttributes(t.reader) {
		inner := &attrPrinter{reader: &reader{b: a.data}, pool: t.pool}
		inner.attribute(a.name)
		if err := inner.done(); err != nil {
			t.fail("attribute %s: %w", a.name, err)
		}
		t.printf(" %s", inner.out.String())
	}
}

func (t *attrPrinter) variable() {
	start := t.u2()
	length := t.u2()
	t.at(start)
	t.at(start + length)
	t.constant()
	t.constant()
	t.printf(" slot %d", t.u2())
}

// scala decodes scalac's attributes. All are opaque except for ScalaInlineInfo version 1; see
// scala.tools.nsc.backend.jvm.opt.InlineInfoAttribute.
func (t *attrPrinter) scala(name string) {
	if name != "ScalaInlineInfo" {
		t.printf(" %x", t.take(len(t.b)))
		return
	}

	version := t.u1()
	flags := t.u1()
	t.printf(" version %d flags %d", version, flags)
	if version != 1 {
		t.fail("version %d, expected 1", version)
		return
	}

	const hasSelfType, hasSingleAbstractMethod = 2, 4
	if flags&hasSelfType != 0 {
		t.constant()
	}
	if flags&hasSingleAbstractMethod != 0 {
		t.constant() // name
		t.constant() // descriptor
	}

	t.list(t.u2(), func() {
		t.constant() // name
		t.constant() // descriptor
		t.printf(" %d", t.u1())
	})
}

// frames decodes StackMapTable, JVMS 4.7.4; offsets become absolute.
func (t *attrPrinter) frames() {
	pc := -1
	t.list(t.u2(), func() {
		tag := t.u1()
		step := func(delta int) {
			pc += delta + 1
			t.at(pc)
		}

		switch {
		case tag < 64:
			step(tag)
			t.printf(" same")
		case tag < 128:
			step(tag - 64)
			t.printf(" stack")
			t.verification()
		case tag == 247:
			step(t.u2())
			t.printf(" stack")
			t.verification()
		case tag >= 248 && tag < 251:
			step(t.u2())
			t.printf(" chop %d", 251-tag)
		case tag == 251:
			step(t.u2())
			t.printf(" same")
		case tag > 251 && tag < 255:
			step(t.u2())
			t.printf(" append")
			t.list(tag-251, t.verification)
		case tag == 255:
			step(t.u2())
			t.printf(" full")
			t.list(t.u2(), t.verification)
			t.list(t.u2(), t.verification)
		default:
			t.fail("stack map frame has reserved tag %d", tag)
		}
	})
}

func (t *attrPrinter) verification() {
	tag := t.u1()
	t.printf(" %d", tag)
	switch {
	case tag < 7:
	case tag == 7: // Object_variable_info
		t.constant()
	case tag == 8: // Uninitialized_variable_info
		t.at(t.u2())
	default:
		t.fail("verification type has unknown tag %d", tag)
	}
}

// describe renders the limits, exception table and attributes of k, returning debug attributes separately. label
// translates bytecode offsets.
func (k *code) describe(label func(pc int) int) (attrs, debug []string, err error) {
	attrs = append(attrs, fmt.Sprintf("stack %d locals %d", k.stack, k.locals))
	for _, h := range k.handlers {
		attrs = append(attrs, fmt.Sprintf("catch @%d-@%d to @%d %s",
			label(h.start), label(h.end), label(h.target), h.catchType))
	}

	for _, a := range k.attributes {
		line, err := k.class.resolve(a, label)
		if err != nil {
			return nil, nil, fmt.Errorf("attribute %s: %w", a.name, err)
		}
		switch a.name {
		case "LineNumberTable", "LocalVariableTable", "LocalVariableTypeTable":
			debug = append(debug, line)
		default:
			attrs = append(attrs, line)
		}
	}
	return attrs, debug, nil
}
