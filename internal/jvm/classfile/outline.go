package classfile

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// Method describes one method so that two builds of a class can be compared method by method.
type Method struct {
	Name       string
	Descriptor string
	// Digest is the hex SHA-256 of the access flags, attributes and code, with constants resolved. It ignores debug
	// attributes, and identifies referenced synthetic methods by their digest instead of their number.
	Digest string
	// Enclosing is the source method that contains a lambda: "foo" for lambda$foo$3 and $anonfun$foo$3$adapted. It is
	// empty for other methods and for javac 8's lambda$null$3.
	Enclosing string
	// Callers is set for a synthetic method. It lists the methods of the same class that refer to it, sorted, as name and
	// descriptor.
	Callers []string
	// Forwards is the internal name of the trait that a mixin forwarder calls. It is empty for other methods.
	Forwards string
	// Lines are the lines of the source file that the method was compiled from, sorted.
	Lines []int
}

// Outline summarizes a class, with one digest each for its header, fields and methods.
type Outline struct {
	// Supers are the superclass and the interfaces.
	Supers []string
	// Access are the access flags of the class.
	Access int
	// Parts holds the digests of the header (key "class") and of the fields (key "field <name> <descriptor>").
	Parts   map[string]string
	Methods []Method // in the order of the file
	// Members maps "<name> <descriptor>" to the access flags, for each field and method that other classes can use.
	Members map[string]int
	// Constants holds the compile-time constants, which compilers inline into other classes, by "<name> <descriptor>".
	Constants map[string]string
}

// Access flags of classes and members (JVMS tables 4.1-B, 4.5-A and 4.6-A).
const (
	private   = 0x0002
	Static    = 0x0008
	Final     = 0x0010
	Interface = 0x0200
	Abstract  = 0x0400
	synthetic = 0x1000
)

// ParseOutline parses a class file and returns its outline. Malformed data and unknown attributes are errors.
func ParseOutline(data []byte) (Outline, error) {
	c, err := parse(data)
	if err != nil {
		return Outline{}, err
	}

	out := Outline{
		Supers: append(c.interfaces, c.super),
		Access: c.access,
		Parts: map[string]string{
			"class": digest(c.header()),
		},
		Members:   map[string]int{},
		Constants: map[string]string{},
	}

	for _, f := range c.fields {
		key := f.name + " " + f.desc
		out.Parts["field "+key] = digest(append(f.outline(), f.name))
		if f.access&private != 0 {
			continue
		}
		out.Members[key] = f.access
		if i := slices.IndexFunc(f.attrs, func(s string) bool { return strings.HasPrefix(s, "ConstantValue") }); i >= 0 {
			out.Constants[key] = f.attrs[i]
		}
	}

	d := &digester{methods: byKey(c.methods), known: make(map[string]string), names: mnemonics()}
	callers := c.callers()
	for _, m := range c.methods {
		if m.access&private == 0 && sourceMethod(m.name) == "" {
			out.Members[m.name+" "+m.desc] = m.access
		}
		out.Methods = append(out.Methods, Method{
			Name:       m.name,
			Descriptor: m.desc,
			Digest:     d.of(m.key(), nil),
			Enclosing:  sourceMethod(m.name),
			Callers:    callers[m.key()],
			Forwards:   m.forwardsTo(),
			Lines:      m.lines(),
		})
	}
	return out, nil
}

// lines returns the sorted lines in the LineNumberTable (JVMS 4.7.12), which parse has validated.
func (m *member) lines() []int {
	if m.code == nil {
		return nil
	}

	var out []int
	for _, a := range m.code.attributes {
		if a.name == "LineNumberTable" {
			r := &reader{b: a.data}
			for range r.u2() {
				r.u2()
				out = append(out, r.u2())
			}
		}
	}

	slices.Sort(out)
	return slices.Compact(out)
}

func digest(lines []string) string {
	h := sha256.New()
	for _, line := range lines {
		fmt.Fprintf(h, "%d %s\n", len(line), line)
	}
	return hex.EncodeToString(h.Sum(nil))
}

// digester memoizes method digests. A digest covers the synthetic methods that the method refers to.
type digester struct {
	methods map[string]*member
	known   map[string]string
	names   []string
}

// of returns the digest of a method. path is the chain of referrers, for detecting recursion.
func (d *digester) of(key string, path []string) string {
	if sum, ok := d.known[key]; ok {
		return sum
	}

	m, ok := d.methods[key]
	if !ok {
		return "missing"
	}
	if i := slices.Index(path, key); i >= 0 || len(path) >= maxNesting {
		return fmt.Sprintf("recursive %d", len(path)-i)
	}

	path = append(slices.Clone(path), key)
	lines := stripCaptureNumbers(m.outline())
	if syntheticStem(m.name) == "" {
		lines = append(lines, m.name)
	}

	if m.code != nil {
		withDigests := func(o *operand) string {
			text := o.shape
			for _, ref := range o.refs {
				text += " " + d.of(ref, path)
			}
			return text
		}

		for _, in := range m.code.instructions {
			lines = append(lines, normalizeLdc(in.line(d.names, withDigests)))
		}

		attrs, _, err := m.code.describe(m.code.number)
		if err != nil {
			attrs = append(attrs, err.Error()) // unreachable: validated by parse
		}
		lines = append(lines, attrs...)
	}

	sum := digest(lines)
	if len(path) == 1 || syntheticStem(m.name) == "" {
		d.known[key] = sum
	}
	return sum
}

// normalizeLdc rewrites ldc_w to ldc. A compiler uses ldc_w if the constant's index exceeds 255, which an unrelated
// change to the class can cause.
func normalizeLdc(line string) string {
	if rest, wide := strings.CutPrefix(line, "ldc_w "); wide {
		return "ldc " + rest
	}
	return line
}

// captureNumber matches the suffix of a captured variable, as in partition$9. scalac numbers them per class, so an
// unrelated lambda changes it.
var captureNumber = regexp.MustCompile(`\$\d+\b`)

// stripCaptureNumbers removes the suffixes that captureNumber matches from parameter names.
func stripCaptureNumbers(attrs []string) []string {
	out := slices.Clone(attrs)
	for i, f := range out {
		if strings.Contains(f, "MethodParameters") {
			out[i] = captureNumber.ReplaceAllString(f, "$$")
		}
	}
	return out
}

// callers maps each generated method to the methods that refer to it.
func (c *class) callers() map[string][]string {
	users := make(map[string][]string)
	for _, m := range c.methods {
		if m.code == nil {
			continue
		}
		for _, in := range m.code.instructions {
			if in.ref == nil {
				continue
			}
			for _, name := range in.ref.refs {
				users[name] = append(users[name], m.key())
			}
		}
	}

	for name, list := range users {
		slices.Sort(list)
		users[name] = slices.Compact(list)
	}
	return users
}

// sourceMethod returns the name of the method that contains a lambda, such as "foo" for lambda$foo$3, or "".
func sourceMethod(name string) string {
	for _, prefix := range []string{"lambda$", "$anonfun$"} {
		rest, ok := strings.CutPrefix(strings.TrimSuffix(name, "$adapted"), prefix)
		if !ok {
			continue
		}
		i := strings.LastIndexByte(rest, '$')
		if i <= 0 || rest[:i] == "null" {
			return ""
		}
		return rest[:i]
	}
	return ""
}
