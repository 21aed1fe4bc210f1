package classfile

import "errors"

// Access flags that decide who may use a class or member (JVMS 5.4.4).
const (
	Public    = 0x0001
	Private   = private
	Protected = 0x0004
)

// Member identifies a field or method, for example "size" with the descriptor "()I".
type Member struct {
	Name       string
	Descriptor string
}

// Use is a reference to a class, in internal form, or to one of its members. Member is zero for the class itself.
type Use struct {
	Class string
	Member
}

// Linkage holds the information that a JVM needs to link a class (JVMS 5.4).
type Linkage struct {
	Name string
	// Java is the oldest Java version that can load the class, such as 11.
	Java   int
	Access int
	// Super is empty for java/lang/Object.
	Super      string
	Interfaces []string
	// Members maps each field and method to its access flags.
	Members map[Member]int
	// Uses lists the references in the constant pool.
	Uses []Use
}

// ParseLinkage reads a class file. Unlike [ParseOutline] it skips all attributes, so it accepts the
// output of any compiler. Malformed data is an error.
func ParseLinkage(data []byte) (*Linkage, error) {
	const versionOffset = 44 // JVMS table 4.1-A
	r := &reader{b: data}
	if r.u4() != 0xcafebabe {
		return nil, errors.New("not a class file: it does not begin with CAFEBABE")
	}

	r.u2() // minor version
	s := &Linkage{Java: r.u2() - versionOffset, Members: map[Member]int{}}
	c := &class{pool: readPool(r)}
	className := func(i int) string {
		name, err := c.pool.class(i)
		if err != nil {
			r.fail("%w", err)
		}
		return name
	}

	s.Access = r.u2()
	s.Name = className(r.u2())
	if super := r.u2(); super != 0 {
		s.Super = className(super)
	}

	for range r.u2() {
		s.Interfaces = append(s.Interfaces, className(r.u2()))
	}

	for range 2 { // fields, then methods
		members, _ := c.readMembers(r)
		for _, m := range members {
			s.Members[Member{Name: m.name, Descriptor: m.desc}] = m.access
		}
	}
	if r.err != nil {
		return nil, r.err
	}

	var err error
	s.Uses, err = c.pool.references()
	return s, err
}

// references returns the classes and members that the constant pool refers to, in pool order.
func (p *pool) references() ([]Use, error) {
	var uses []Use
	for i, c := range p.constants {
		var use Use
		var err error
		switch c.tag {
		case tagClass:
			use.Class, err = p.class(i)
		case tagField, tagMethod, tagInterface:
			use.Class, use.Name, use.Descriptor, err = p.reference(c)
		default:
			continue
		}
		if err != nil {
			return nil, err
		}
		uses = append(uses, use)
	}
	return uses, nil
}
