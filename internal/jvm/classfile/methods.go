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
	Name, Descriptor string
	// Digest is a SHA-256 over access, attributes and code with every constant resolved and
	// jump targets as instruction numbers. Line numbers and local variable names do not
	// count, nor do the numbers of generated methods: for those the digest of their body does.
	Digest string
	// Of is the source method a generated one belongs to, by its name: foo for lambda$foo$3
	// and $anonfun$foo$3$adapted; empty for others, and for javac 8's lambda$null$3 of which
	// the caller is the only hint (see Callers).
	Of string
	// Callers are the methods of the same class (name and descriptor) that refer to a
	// generated one, sorted.
	Callers []string
	// Forwards is the trait whose method of this name and descriptor is called, if the method does
	// nothing else; empty for all others.
	Forwards string
	// Lines are the lines of the source file that the method was compiled from, sorted.
	Lines []int
}

// Outline is a class in parts that have a digest each.
type Outline struct {
	Name string // internal, with slashes
	// Supers are the superclass and the interfaces.
	Supers []string
	// Access are the access flags of the class.
	Access int
	// Source is the base name of the source file, empty when the class does not say it.
	Source string
	// Parts are the class's own header with its attributes, under "class", and its fields, under
	// "field <name> <descriptor>", each with its digest.
	Parts   map[string]string
	Methods []Method // in the order of the file
	// Members has the access flags of the fields and methods that other classes can use, by "<name> <descriptor>".
	Members map[string]int
	// Constants has, by "<name> <descriptor>", the fields whose value compilers copy into other classes.
	Constants map[string]string
}

// Access flags of classes and members (JVMS tables 4.1-B, 4.5-A and 4.6-A).
const (
	private   = 0x0002
	Static    = 0x0008
	Interface = 0x0200
	Abstract  = 0x0400
)

// Methods reads a class file and returns its outline.
func Methods(data []byte) (Outline, error) {
	c, err := parse(data)
	if err != nil {
		return Outline{}, err
	}
	out := Outline{Name: c.this, Supers: append(c.interfaces, c.super), Access: int(c.access), Source: c.source, Parts: map[string]string{
		"class": digest(c.header()),
	}, Members: map[string]int{}, Constants: map[string]string{}}
	for _, f := range c.fields {
		key := f.name + " " + f.desc
		out.Parts["field "+key] = digest(append(f.outline(), f.name))
		if f.access&private != 0 {
			continue
		}
		out.Members[key] = int(f.access)
		if i := slices.IndexFunc(f.facts, func(s string) bool { return strings.HasPrefix(s, "ConstantValue") }); i >= 0 {
			out.Constants[key] = f.facts[i]
		}
	}
	d := &digester{methods: byKey(c.methods), known: make(map[string]string), names: mnemonics()}
	callers := c.callers()
	for _, m := range c.methods {
		if m.access&private == 0 && sourceMethod(m.name) == "" {
			out.Members[m.name+" "+m.desc] = int(m.access)
		}
		out.Methods = append(out.Methods, Method{
			Name: m.name, Descriptor: m.desc, Digest: d.of(m.key(), nil),
			Of: sourceMethod(m.name), Callers: callers[m.key()], Forwards: m.forwardsTo(), Lines: m.lines(),
		})
	}
	return out, nil
}

// lines reads the LineNumberTable (JVMS 4.7.12). parse has resolved it already, so that nothing can be missing.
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

// digester keeps the digests of generated methods, which their users' digests contain.
type digester struct {
	methods map[string]*member
	known   map[string]string
	names   []string
}

// of returns the digest of a method; path are the methods it is asked for by, so that a
// recursive lambda ends.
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
	lines := captured(m.outline())
	if generatedStem(m.name) == "" {
		lines = append(lines, m.name)
	}
	if m.code != nil {
		for i := range m.code.instructions {
			lines = append(lines, sameLoad(m.code.instructions[i].line(d.names, func(o *operand) string {
				text := o.shape
				for _, ref := range o.refs {
					text += " " + d.of(ref, path)
				}
				return text
			})))
		}
		facts, _, err := m.code.facts(m.code.number)
		if err != nil {
			facts = append(facts, err.Error()) // cannot be: parse resolved them already
		}
		lines = append(lines, facts...)
	}
	sum := digest(lines)
	if len(path) == 1 || generatedStem(m.name) == "" {
		d.known[key] = sum
	}
	return sum
}

// sameLoad writes ldc_w as ldc: which of the two a compiler takes depends on the constant's index, and
// a hook elsewhere in the class can move that past 255.
func sameLoad(line string) string {
	if rest, wide := strings.CutPrefix(line, "ldc_w "); wide {
		return "ldc " + rest
	}
	return line
}

// captureNumber is what scalac puts after the name of a captured variable; it counts through
// the whole class (partition$9), so that one more lambda elsewhere changes it.
var captureNumber = regexp.MustCompile(`\$\d+\b`)

// captured takes those numbers out of the names of parameters.
func captured(facts []string) []string {
	out := slices.Clone(facts)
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
		for i := range m.code.instructions {
			if ref := m.code.instructions[i].ref; ref != nil {
				for _, name := range ref.refs {
					if !slices.Contains(users[name], m.key()) {
						users[name] = append(users[name], m.key())
					}
				}
			}
		}
	}
	for _, list := range users {
		slices.Sort(list)
	}
	return users
}

// sourceMethod takes the source method's name out of a generated name.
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
