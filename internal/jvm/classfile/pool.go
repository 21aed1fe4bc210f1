package classfile

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
)

// Constant pool tags, JVMS table 4.4-A.
const (
	tagUtf8          = 1
	tagInteger       = 3
	tagFloat         = 4
	tagLong          = 5
	tagDouble        = 6
	tagClass         = 7
	tagString        = 8
	tagField         = 9
	tagMethod        = 10
	tagInterface     = 11
	tagNameAndType   = 12
	tagHandle        = 15
	tagMethodType    = 16
	tagDynamic       = 17
	tagInvokeDynamic = 18
)

// maxNesting limits the nesting depth of dynamic constants and of annotations.
const maxNesting = 32

// maxText bounds the text of one resolved constant or attribute: nested bootstrap arguments
// can double it at every level.
const maxText = 8 << 20

type constant struct {
	tag  byte
	a, b int    // indexes of other constants; for a method handle, a is the reference kind
	bits uint64 // the value of a numeric constant
	text string // the value of a Utf8 constant, still encoded as modified UTF-8
}

// operand is a fully resolved constant, rendered as text. shape is the same rendering without the numeric suffixes of
// the class's synthetic methods, such as the 3 in lambda$foo$3. refs lists those methods in order.
type operand struct {
	text  string
	shape string
	refs  []string // each element is a method's name and descriptor
}

// pool is a constant pool, with the bootstrap methods that its dynamic constants refer to.
type pool struct {
	constants  []constant
	resolved   []*operand
	bootstraps [][]int // for each bootstrap method, the indexes of its method handle and its arguments
	this       string
	synthetic  map[string]bool // generated methods of this class, name and descriptor
}

func readPool(r *reader) *pool {
	count := r.u2()
	if r.err == nil && count == 0 {
		r.fail("constant pool without entries")
	}

	p := &pool{}
	// Bound the allocation by the size of the input.
	if r.err != nil || count > len(r.b) {
		r.fail("constant pool of %d entries is larger than the file", count)
		return p
	}

	p.constants = make([]constant, count)
	p.resolved = make([]*operand, count)
	for i := 1; i < count && r.err == nil; i++ {
		c := &p.constants[i]
		c.tag = byte(r.u1())
		switch c.tag {
		case tagUtf8:
			c.text = string(r.take(r.u2()))
		case tagInteger, tagFloat:
			c.bits = uint64(r.u4())
		case tagLong, tagDouble:
			c.bits = uint64(r.u4())<<32 | uint64(r.u4())
			i++ // JVMS 4.4.5: the next index is not usable
		case tagClass, tagString, tagMethodType:
			c.a = r.u2()
		case tagField, tagMethod, tagInterface, tagNameAndType, tagDynamic, tagInvokeDynamic:
			c.a = r.u2()
			c.b = r.u2()
		case tagHandle:
			c.a = r.u1()
			c.b = r.u2()
		default:
			r.fail("constant %d has unknown tag %d", i, c.tag)
		}
	}
	if r.err == nil && count > 1 {
		if last := p.constants[count-1]; last.tag == tagLong || last.tag == tagDouble {
			r.fail("constant pool ends within an 8-byte constant")
		}
	}
	return p
}

// get returns constant i, which must have one of the tags.
func (p *pool) get(i int, tags ...byte) (constant, error) {
	if i <= 0 || i >= len(p.constants) {
		return constant{}, fmt.Errorf("constant %d of %d does not exist", i, len(p.constants))
	}
	c := p.constants[i]
	if !slices.Contains(tags, c.tag) {
		return constant{}, fmt.Errorf("constant %d has tag %d, expected one of %d", i, c.tag, tags)
	}
	return c, nil
}

func (p *pool) utf8(i int) (string, error) {
	c, err := p.get(i, tagUtf8)
	return c.text, err
}

// class returns the internal name of a Class constant.
func (p *pool) class(i int) (string, error) {
	c, err := p.get(i, tagClass)
	if err != nil {
		return "", err
	}
	return p.utf8(c.a)
}

// symbol quotes a name if it contains delimiters, to keep rendered references unambiguous.
func symbol(s string) string {
	if strings.ContainsAny(s, ".:\"{}* \n\r\t\\,") {
		return strconv.Quote(s)
	}
	return s
}

// operand resolves constant i. Cyclic dynamic constants are an error.
func (p *pool) operand(i int) (*operand, error) { return p.resolve(i, maxNesting) }

func (p *pool) resolve(i, depth int) (*operand, error) {
	if i > 0 && i < len(p.resolved) && p.resolved[i] != nil {
		return p.resolved[i], nil
	}
	if depth == 0 {
		return nil, fmt.Errorf("constant %d is nested more than %d deep", i, maxNesting)
	}

	o, err := p.describe(i, depth)
	if err != nil {
		return nil, err
	}
	if len(o.text)+len(o.shape) > maxText {
		return nil, fmt.Errorf("constant %d resolves to more than %d bytes", i, maxText)
	}

	p.resolved[i] = o
	return o, nil
}

func plain(text string) *operand { return &operand{text: text, shape: text} }

func (p *pool) describe(i, depth int) (*operand, error) {
	if i <= 0 || i >= len(p.constants) {
		return nil, fmt.Errorf("constant %d of %d does not exist", i, len(p.constants))
	}

	c := p.constants[i]
	switch c.tag {
	case tagUtf8:
		return plain("utf8 " + strconv.Quote(c.text)), nil
	case tagInteger:
		return plain("int " + strconv.Itoa(int(int32(c.bits)))), nil
	case tagFloat:
		return plain(fmt.Sprintf("float %v bits %08x", math.Float32frombits(uint32(c.bits)), c.bits)), nil
	case tagLong:
		return plain("long " + strconv.FormatInt(int64(c.bits), 10) + "l"), nil
	case tagDouble:
		return plain(fmt.Sprintf("double %v bits %016x", math.Float64frombits(c.bits), c.bits)), nil
	case tagClass, tagString, tagMethodType:
		text, err := p.utf8(c.a)
		if err != nil {
			return nil, fmt.Errorf("constant %d: %w", i, err)
		}
		switch c.tag {
		case tagString:
			return plain("String " + strconv.Quote(text)), nil
		case tagClass:
			return plain("class " + symbol(text)), nil
		}
		return plain("MethodType " + symbol(text)), nil
	case tagField, tagMethod, tagInterface:
		return p.member(c)
	case tagNameAndType:
		name, desc, err := p.nameAndType(i)
		return plain(symbol(name) + ":" + symbol(desc)), err
	case tagHandle:
		o, err := p.resolve(c.b, depth-1)
		if err != nil {
			return nil, fmt.Errorf("method handle %d: %w", i, err)
		}
		kind := "handle " + strconv.Itoa(c.a) + " "
		return &operand{text: kind + o.text, shape: kind + o.shape, refs: o.refs}, nil
	case tagDynamic, tagInvokeDynamic:
		return p.dynamic(c, depth)
	}
	return nil, fmt.Errorf("constant %d has tag %d, which nothing may refer to", i, c.tag)
}

func (p *pool) nameAndType(i int) (string, string, error) {
	c, err := p.get(i, tagNameAndType)
	if err != nil {
		return "", "", err
	}
	name, err := p.utf8(c.a)
	if err != nil {
		return "", "", err
	}
	desc, err := p.utf8(c.b)
	return name, desc, err
}

// reference returns what a constant for a field or method refers to.
func (p *pool) reference(c constant) (owner, name, desc string, err error) {
	if owner, err = p.class(c.a); err != nil {
		return owner, "", "", err
	}

	name, desc, err = p.nameAndType(c.b)
	return owner, name, desc, err
}

func (p *pool) member(c constant) (*operand, error) {
	owner, name, desc, err := p.reference(c)
	if err != nil {
		return nil, err
	}

	kind := "Field "
	switch c.tag {
	case tagMethod:
		kind = "Method "
	case tagInterface:
		kind = "InterfaceMethod "
	}

	o := plain(kind + symbol(owner) + "." + symbol(name) + ":" + symbol(desc))
	if c.tag != tagField && owner == p.this && p.synthetic[name+desc] {
		o.shape = kind + symbol(owner) + "." + syntheticStem(name) + "*:" + symbol(desc)
		o.refs = []string{name + desc}
	}
	return o, nil
}

func (p *pool) dynamic(c constant, depth int) (*operand, error) {
	if c.a >= len(p.bootstraps) {
		return nil, fmt.Errorf("bootstrap method %d of %d does not exist", c.a, len(p.bootstraps))
	}

	name, desc, err := p.nameAndType(c.b)
	if err != nil {
		return nil, err
	}

	head := "InvokeDynamic "
	if c.tag == tagDynamic {
		head = "Dynamic "
	}

	head += symbol(name) + ":" + symbol(desc)
	var text, shape strings.Builder
	text.WriteString(head)
	shape.WriteString(head)
	var refs []string
	for _, arg := range p.bootstraps[c.a] {
		o, err := p.resolve(arg, depth-1)
		if err != nil {
			return nil, fmt.Errorf("bootstrap method %d: %w", c.a, err)
		}
		if text.Len()+len(o.text) > maxText {
			return nil, fmt.Errorf("bootstrap method %d resolves to more than %d bytes", c.a, maxText)
		}

		text.WriteString(" {" + o.text + "}")
		shape.WriteString(" {" + o.shape + "}")
		refs = append(refs, o.refs...)
	}
	return &operand{text: text.String(), shape: shape.String(), refs: refs}, nil
}
