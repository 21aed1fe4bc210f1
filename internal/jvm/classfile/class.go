package classfile

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// class is a parsed class file. Attributes are decoded eagerly, so parse detects all malformed input.
type class struct {
	pool       *pool
	version    string // major.minor
	access     int
	this       string
	super      string // empty for java/lang/Object and modules
	source     string // the SourceFile attribute, or empty
	interfaces []string
	fields     []*member
	methods    []*member
	attrs      []string // resolved and sorted; each row of InnerClasses is a separate item
}

// member is a field or a method.
type member struct {
	access int
	name   string
	desc   string
	attrs  []string // resolved and sorted, except for Code
	code   *code    // nil for fields, abstract and native methods
}

func (m *member) key() string { return m.name + m.desc }

// attribute is one attribute before it is decoded.
type attribute struct {
	name string
	data []byte
}

// parse decodes a class file and validates its constant pool references.
func parse(data []byte) (*class, error) {
	r := &reader{b: data}
	if r.u4() != 0xcafebabe {
		return nil, errors.New("not a class file: it does not begin with CAFEBABE")
	}

	minor := r.u2()
	major := r.u2()
	c := &class{version: fmt.Sprintf("%d.%d", major, minor), pool: readPool(r)}
	c.access = r.u2()
	this := r.u2()
	super := r.u2()
	interfaces := make([]int, 0, 4)
	for range r.u2() {
		interfaces = append(interfaces, r.u2())
		if r.err != nil {
			break
		}
	}
	if r.err != nil {
		return nil, r.err
	}

	var err error
	if c.this, err = c.pool.class(this); err != nil {
		return nil, fmt.Errorf("this class: %w", err)
	}

	if super != 0 {
		if c.super, err = c.pool.class(super); err != nil {
			return nil, fmt.Errorf("super class: %w", err)
		}
	}

	for _, i := range interfaces {
		name, err := c.pool.class(i)
		if err != nil {
			return nil, fmt.Errorf("interface: %w", err)
		}
		c.interfaces = append(c.interfaces, name)
	}

	var fieldAttributes, methodAttributes [][]attribute
	c.fields, fieldAttributes = c.readMembers(r)
	c.methods, methodAttributes = c.readMembers(r)
	own := c.pool.readAttributes(r)
	if err := r.done(); err != nil {
		return nil, err
	}
	return c, c.decode(fieldAttributes, methodAttributes, own)
}

func (c *class) readMembers(r *reader) ([]*member, [][]attribute) {
	var members []*member
	var raw [][]attribute
	for range r.u2() {
		m := &member{access: r.u2()}
		var err error
		if m.name, err = c.pool.utf8(r.u2()); err != nil {
			r.fail("name of a member: %w", err)
		}
		if m.desc, err = c.pool.utf8(r.u2()); err != nil {
			r.fail("descriptor of %s: %w", m.name, err)
		}

		attributes := c.pool.readAttributes(r)
		if r.err != nil {
			break
		}

		members = append(members, m)
		raw = append(raw, attributes)
	}
	return members, raw
}

func (p *pool) readAttributes(r *reader) []attribute {
	var list []attribute
	for range r.u2() {
		name, err := p.utf8(r.u2())
		if err != nil {
			r.fail("attribute name: %w", err)
		}
		data := r.take(int(r.u4()))
		if r.err != nil {
			break
		}
		list = append(list, attribute{name: name, data: data})
	}
	return list
}

// decode resolves all attributes. It reads the bootstrap methods first, because constants refer to them.
func (c *class) decode(fields, methods [][]attribute, own []attribute) error {
	c.pool.this = c.this
	c.pool.synthetic = make(map[string]bool)
	for _, members := range [][]*member{c.fields, c.methods} {
		seen := make(map[string]bool, len(members))
		for _, m := range members {
			if seen[m.key()] {
				return fmt.Errorf("duplicate member %s%s", m.name, m.desc)
			}
			seen[m.key()] = true
		}
	}

	for _, m := range c.methods {
		if syntheticStem(m.name) != "" {
			c.pool.synthetic[m.key()] = true
		}
	}

	for _, a := range own {
		switch a.name {
		case "BootstrapMethods":
			if err := c.pool.readBootstraps(a.data); err != nil {
				return fmt.Errorf("attribute BootstrapMethods: %w", err)
			}
		case "InnerClasses":
			rows, err := c.readInner(a.data)
			if err != nil {
				return fmt.Errorf("attribute InnerClasses: %w", err)
			}
			c.attrs = append(c.attrs, rows...)
		case "SourceFile":
			var err error
			if c.source, err = c.pool.utf8((&reader{b: a.data}).u2()); err != nil {
				return fmt.Errorf("attribute SourceFile: %w", err)
			}
		}
	}

	attrs, err := c.resolveAll(own, nil)
	if err != nil {
		return err
	}

	c.attrs = append(c.attrs, attrs...)
	slices.Sort(c.attrs)
	for i, m := range c.fields {
		if m.attrs, err = c.resolveAll(fields[i], nil); err != nil {
			return fmt.Errorf("field %s: %w", m.name, err)
		}
	}

	for i, m := range c.methods {
		if m.attrs, err = c.resolveAll(methods[i], m); err != nil {
			return fmt.Errorf("method %s%s: %w", m.name, m.desc, err)
		}
	}
	return nil
}

// resolveAll renders each attribute and sorts the result, since attribute order is insignificant.
func (c *class) resolveAll(list []attribute, method *member) ([]string, error) {
	var attrs []string
	for _, a := range list {
		if a.name == "Code" && method != nil {
			if method.code != nil {
				return nil, errors.New("two Code attributes")
			}
			var err error
			if method.code, err = c.readCode(a.data); err != nil {
				return nil, fmt.Errorf("attribute Code: %w", err)
			}
			continue
		}

		if a.name == "BootstrapMethods" || a.name == "InnerClasses" {
			continue // decode handles these attributes for the class, and a JVM ignores them on members
		}

		attr, err := c.resolve(a, nil)
		if err != nil {
			return nil, fmt.Errorf("attribute %s: %w", a.name, err)
		}
		attrs = append(attrs, attr)
	}

	slices.Sort(attrs)
	return attrs, nil
}

// readInner returns one line per row of InnerClasses, so that they can be sorted.
func (c *class) readInner(data []byte) ([]string, error) {
	t := &attrPrinter{reader: &reader{b: data}, pool: c.pool}
	for rows := t.u2(); rows > 0 && t.err == nil; rows-- {
		t.printf("\ninner")
		t.constant()
		t.constant()
		t.constant()
		t.flags()
	}
	return strings.Split(t.out.String(), "\n")[1:], t.done()
}

func (p *pool) readBootstraps(data []byte) error {
	r := &reader{b: data}
	for range r.u2() {
		boot := []int{r.u2()}
		for range r.u2() {
			boot = append(boot, r.u2())
			if r.err != nil {
				return r.err
			}
		}

		p.bootstraps = append(p.bootstraps, boot)
		if r.err != nil {
			return r.err
		}
	}
	return r.done()
}

// syntheticStem returns the name of a compiler-generated method without its number. Examples are javac's lambda$foo$3
// and access$300, and scalac's $anonfun$foo$3. It returns "" for any other name.
func syntheticStem(name string) string {
	stem := strings.TrimRight(name, "0123456789")
	if stem == name {
		return ""
	}

	switch {
	case stem == "access$":
		return stem
	case strings.HasPrefix(stem, "lambda$") && strings.HasSuffix(stem, "$") && len(stem) > len("lambda$"):
		// javac 8 names a nested lambda lambda$null$3, so the method name is compared separately.
		return "lambda$"
	case strings.HasPrefix(stem, "$anonfun$") && strings.HasSuffix(stem, "$"):
		return stem
	}
	return ""
}

// SourceFile returns the name of the file that a class was compiled from, such as "Partition.scala" (JVMS 4.7.10).
// It is empty if the class has no such attribute. Malformed data is an error.
func SourceFile(data []byte) (string, error) {
	c, err := parse(data)
	if err != nil {
		return "", err
	}
	return c.source, nil
}

// JavaVersion returns the oldest major version of Java that can load a class file, such as 17 (JVMS table 4.1-A).
// ok is false if file does not begin like a class file.
func JavaVersion(file []byte) (major int, ok bool) {
	if len(file) < 8 || binary.BigEndian.Uint32(file) != 0xcafebabe {
		return 0, false
	}
	return int(binary.BigEndian.Uint16(file[6:])) - 44, true
}
