package classfile

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
)

// Result is the result of [Compare].
type Result struct {
	Level Level
	// Idioms counts the accepted compiler differences by name, such as "null-check".
	Idioms map[string]int
	// DebugDiffers is set if line numbers or local variable names differ. It does not affect Level.
	DebugDiffers bool
	// Diff shows the first members that differ, the way javap prints them; empty unless
	// Level is Different.
	Diff []string
}

// maxDiffs bounds the members that a diff shows.
const maxDiffs = 5

// Compare compares two class files. It returns an error if either is malformed; identical inputs are not parsed.
func Compare(a, b []byte) (Result, error) {
	if bytes.Equal(a, b) {
		return Result{Level: Identical}, nil
	}
	return compareParsed(a, b)
}

func compareParsed(a, b []byte) (Result, error) {
	x, err := parse(a)
	if err != nil {
		return Result{}, fmt.Errorf("first class: %w", err)
	}
	y, err := parse(b)
	if err != nil {
		return Result{}, fmt.Errorf("second class: %w", err)
	}
	c := &comparison{a: x, b: y, pairs: make(map[string]string), back: make(map[string]string),
		result: Result{Level: Equivalent, Idioms: make(map[string]int)}}
	c.run()
	return c.result, nil
}

// comparison holds the state of Compare. Synthetic methods (lambdas, accessors) are paired by call site. The
// pairing must be one-to-one, and paired bodies must match.
type comparison struct {
	a, b   *class
	pairs  map[string]string // method of a → method of b
	back   map[string]string
	queue  []string // generated methods of a that are paired and not yet compared
	shown  int      // differences so far
	result Result
}

func (c *comparison) run() {
	if a, b := c.a.header(), c.b.header(); !slices.Equal(a, b) {
		c.differ("class "+c.a.this, a, b)
	}
	c.fields()
	c.mergeValues()
	methodsA, methodsB := byKey(c.a.methods), byKey(c.b.methods)
	for _, m := range c.a.methods {
		if c.a.pool.own[m.key()] {
			continue
		}
		other, ok := methodsB[m.key()]
		if !ok {
			c.differ("method "+m.name+m.desc, []string{m.title()}, nil)
			continue
		}
		c.method(m, other)
	}
	for _, m := range c.b.methods {
		if _, ok := methodsA[m.key()]; !ok && !c.b.pool.own[m.key()] {
			c.differ("method "+m.name+m.desc, nil, []string{m.title()})
		}
	}
	c.generated(methodsA, methodsB)
	if c.result.Level == Different {
		c.result.Idioms = nil
	} else if len(c.result.Idioms) > 0 {
		c.result.Level = Idioms
	}
}

// mergeValues inlines $values if only one of two enums has it.
func (c *comparison) mergeValues() {
	initA, keyA := c.a.enumValues()
	initB, keyB := c.b.enumValues()
	if (initA == nil) == (initB == nil) {
		return
	}
	k, init, key, other := c.a, initA, keyA, c.b
	if initB != nil {
		k, init, key, other = c.b, initB, keyB, c.a
	}
	if _, both := byKey(other.methods)[key]; both {
		return
	}
	k.methods = slices.DeleteFunc(k.methods, func(m *member) bool { return m.key() == key })
	k.methods[slices.IndexFunc(k.methods, func(m *member) bool { return m.key() == init.key() })] = init
	c.result.Idioms[idiomEnumValues]++
}

// generated compares the paired synthetic methods. Unreferenced ones are paired by name.
func (c *comparison) generated(methodsA, methodsB map[string]*member) {
	drain := func() {
		for len(c.queue) > 0 {
			key := c.queue[0]
			c.queue = c.queue[1:]
			c.method(methodsA[key], methodsB[c.pairs[key]])
		}
	}
	drain()
	for _, m := range c.a.methods {
		if key := m.key(); c.a.pool.own[key] && c.pairs[key] == "" {
			if _, ok := methodsB[key]; !ok || !c.pair(key, key) {
				c.differ("method "+m.name+m.desc, []string{m.title()}, nil)
			}
			drain()
		}
	}
	for _, m := range c.b.methods {
		if key := m.key(); c.b.pool.own[key] && c.back[key] == "" {
			c.differ("method "+m.name+m.desc, nil, []string{m.title()})
		}
	}
}

// pair records that method x of a corresponds to method y of b. It returns false if either has another partner, or
// if their stems or descriptors differ.
func (c *comparison) pair(x, y string) bool {
	if had, ok := c.pairs[x]; ok {
		return had == y
	}
	if _, taken := c.back[y]; taken || !c.a.pool.own[x] || !c.b.pool.own[y] {
		return false
	}
	if !sameStem(keyName(x), keyName(y)) || x[len(keyName(x)):] != y[len(keyName(y)):] {
		return false
	}
	c.pairs[x], c.back[y] = y, x
	c.queue = append(c.queue, x)
	if x != y {
		c.result.Idioms[idiomLambdaName]++
	}
	return true
}

// keyName cuts the descriptor off a key.
func keyName(key string) string {
	name, _, _ := strings.Cut(key, "(")
	return name
}

// sameStem compares names without their numbers; lambda$null$ stands for any lambda.
func sameStem(x, y string) bool {
	x, y = strings.TrimRight(x, "0123456789"), strings.TrimRight(y, "0123456789")
	return x == y || strings.HasPrefix(x, "lambda$") && strings.HasPrefix(y, "lambda$") && (x == "lambda$null$" || y == "lambda$null$")
}

func byKey(members []*member) map[string]*member {
	m := make(map[string]*member, len(members))
	for _, x := range members {
		m[x.key()] = x
	}
	return m
}

func (c *comparison) method(x, y *member) {
	name := "method " + x.name + x.desc
	a, b := x.outline(), y.outline()
	if slices.ContainsFunc(a, nameless) != slices.ContainsFunc(b, nameless) {
		a, b = slices.DeleteFunc(a, nameless), slices.DeleteFunc(b, nameless)
		c.result.Idioms[idiomParameters]++
	}
	if !slices.Equal(a, b) {
		c.differ(name, a, b)
		return
	}
	if x.code == nil || y.code == nil {
		if x.code != y.code {
			c.differ(name, []string{"only one of them has code"}, nil)
		}
		return
	}
	l, numbers := align(x.code, y.code, c.pair), false
	if !l.fits() {
		r := align(x.code.renumbered(x.parameters()), y.code.renumbered(y.parameters()), c.pair)
		if !r.fits() {
			c.show(name, l.diff())
			return
		}
		l, numbers = r, true
	}
	factsA, debugA, errA := l.facts(x.code, l.labelA)
	factsB, debugB, errB := l.facts(y.code, l.labelB)
	if numbers {
		factsA, factsB = withoutLocals(x.code, factsA), withoutLocals(y.code, factsB)
		c.result.Idioms[idiomLocals]++
	}
	if errA != nil || errB != nil || !c.sameFacts(factsA, factsB) {
		c.differ(name, factsA, factsB)
		return
	}
	if !slices.Equal(debugA, debugB) {
		c.result.DebugDiffers = true
	}
	for idiom, n := range l.idioms {
		c.result.Idioms[idiom] += n
	}
}

// sameFacts compares the metadata of two Code attributes. Types in stack map frames may differ.
func (c *comparison) sameFacts(a, b []string) bool {
	types := 0
	same := slices.EqualFunc(a, b, func(x, y string) bool {
		if x == y {
			return true
		}
		if !strings.HasPrefix(x, "StackMapTable ") {
			return false
		}
		n, ok := otherTypes(x, y)
		types += n
		return ok
	})
	if same && types > 0 {
		c.result.Idioms[idiomFrameType] += types
	}
	return same
}

// otherTypes counts the class names in which two resolved StackMapTables differ; false when
// they differ in anything else.
func otherTypes(x, y string) (int, bool) {
	a, b := strings.Split(x, " "), strings.Split(y, " ")
	if len(a) != len(b) {
		return 0, false
	}
	count := 0
	for i := range a {
		if a[i] == b[i] {
			continue
		}
		// A type is written "7 class name", with a bracket or semicolon after it.
		if i < 2 || a[i-1] != "class" || a[i-2] != "7" || tail(a[i]) != tail(b[i]) {
			return 0, false
		}
		count++
	}
	return count, true
}

// tail returns the list delimiters at the end of s.
func tail(s string) string {
	return s[len(strings.TrimRight(s, ";]")):]
}

// facts renders the metadata of k with the alignment's labels. They equal the instruction indexes unless a cast was
// skipped.
func (l *alignment) facts(k *code, labels []int32) (facts, debug []string, err error) {
	if k.said != nil && l.idioms[idiomCheckcast] == 0 {
		return k.said, k.debug, nil
	}
	return k.facts(l.label(k, labels))
}

// label returns the alignment's number of an offset, -1 where no instruction begins.
func (l *alignment) label(k *code, labels []int32) func(int) int {
	return func(pc int) int {
		if i := k.at(pc); i >= 0 {
			return int(labels[i])
		}
		return -1
	}
}

// differ records a difference between two listings.
func (c *comparison) differ(title string, a, b []string) { c.show(title, diffLines(a, b)) }

func (c *comparison) show(title string, diff []string) {
	c.result.Level = Different
	c.shown++
	switch {
	case c.shown <= maxDiffs:
		c.result.Diff = append(append(c.result.Diff, "@@ "+title), diff...)
	case c.shown == maxDiffs+1:
		c.result.Diff = append(c.result.Diff, "@@ … and more")
	}
}
