package classfile

import (
	"bytes"
	"fmt"
	"slices"
	"strings"

	"github.com/samber/lo"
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

	c := &comparison{
		a:       x,
		b:       y,
		pairs:   make(map[string]string),
		reverse: make(map[string]string),
		result:  Result{Level: Equivalent, Idioms: make(map[string]int)},
	}

	c.run()
	return c.result, nil
}

// comparison holds the state of Compare. Synthetic methods (lambdas, accessors) are paired by call site. The
// pairing must be one-to-one, and paired bodies must match.
type comparison struct {
	a       *class
	b       *class
	pairs   map[string]string // method of a → method of b
	reverse map[string]string
	queue   []string // synthetic methods of a that are paired but not yet compared
	shown   int      // differences so far
	result  Result
}

func (c *comparison) run() {
	c.compareListings("class "+c.a.this, c.a.header(), c.b.header())
	c.fields()
	c.mergeValues()
	methodsA := byKey(c.a.methods)
	methodsB := byKey(c.b.methods)
	for _, m := range c.a.methods {
		if c.a.pool.synthetic[m.key()] {
			continue
		}
		other, ok := methodsB[m.key()]
		if !ok {
			c.recordDiff("method "+m.name+m.desc, []string{m.title()}, nil)
			continue
		}
		c.method(m, other)
	}

	for _, m := range c.b.methods {
		if _, ok := methodsA[m.key()]; !ok && !c.b.pool.synthetic[m.key()] {
			c.recordDiff("method "+m.name+m.desc, nil, []string{m.title()})
		}
	}

	c.compareSynthetic(methodsA, methodsB)
	if c.result.Level == Different {
		c.result.Idioms = nil
	} else if len(c.result.Idioms) > 0 {
		c.result.Level = Idioms
	}
}

// mergeValues inlines the synthetic method $values if only one of two enums declares it; see idiomEnumValues.
func (c *comparison) mergeValues() {
	initA, keyA := c.a.enumValues()
	initB, keyB := c.b.enumValues()
	switch {
	case initA != nil && initB == nil:
		c.inlineValues(c.a, c.b, initA, keyA)
	case initB != nil && initA == nil:
		c.inlineValues(c.b, c.a, initB, keyB)
	}
}

// inlineValues removes the method valuesKey from enum, and replaces its static initializer with init, in which that
// method is inlined. It does nothing if both classes declare the method.
func (c *comparison) inlineValues(enum, other *class, init *member, valuesKey string) {
	if _, both := byKey(other.methods)[valuesKey]; both {
		return
	}
	enum.methods = slices.DeleteFunc(enum.methods, func(m *member) bool { return m.key() == valuesKey })
	at := slices.IndexFunc(enum.methods, func(m *member) bool { return m.key() == init.key() })
	enum.methods[at] = init
	c.result.Idioms[idiomEnumValues]++
}

// compareSynthetic compares the paired synthetic methods. A synthetic method that no code refers to has no call site to
// pair it by, so it is paired by name.
func (c *comparison) compareSynthetic(methodsA, methodsB map[string]*member) {
	drain := func() {
		for len(c.queue) > 0 {
			key := c.queue[0]
			c.queue = c.queue[1:]
			c.method(methodsA[key], methodsB[c.pairs[key]])
		}
	}

	drain()
	for _, m := range c.a.methods {
		if key := m.key(); c.a.pool.synthetic[key] && c.pairs[key] == "" {
			if _, ok := methodsB[key]; !ok || !c.pair(key, key) {
				c.recordDiff("method "+m.name+m.desc, []string{m.title()}, nil)
			}
			drain()
		}
	}

	for _, m := range c.b.methods {
		if key := m.key(); c.b.pool.synthetic[key] && c.reverse[key] == "" {
			c.recordDiff("method "+m.name+m.desc, nil, []string{m.title()})
		}
	}
}

// pair records that method x of class a corresponds to method y of class b. It returns false if x or y is already
// paired with another method, if their descriptors differ, or if their names differ in more than the numeric suffix.
func (c *comparison) pair(x, y string) bool {
	if had, ok := c.pairs[x]; ok {
		return had == y
	}
	if _, taken := c.reverse[y]; taken || !c.a.pool.synthetic[x] || !c.b.pool.synthetic[y] {
		return false
	}

	nameX, descriptorX := splitKey(x)
	nameY, descriptorY := splitKey(y)
	if !sameStem(nameX, nameY) || descriptorX != descriptorY {
		return false
	}

	c.pairs[x] = y
	c.reverse[y] = x
	c.queue = append(c.queue, x)
	if x != y {
		c.result.Idioms[idiomLambdaName]++
	}
	return true
}

// splitKey is the inverse of [member.key] for a method.
func splitKey(key string) (name, descriptor string) {
	name, _, _ = strings.Cut(key, "(")
	return name, key[len(name):]
}

// sameStem reports whether two synthetic method names are equal apart from their numbers. javac 8's lambda$null$
// matches any lambda.
func sameStem(x, y string) bool {
	x = strings.TrimRight(x, "0123456789")
	y = strings.TrimRight(y, "0123456789")
	bothLambdas := strings.HasPrefix(x, "lambda$") && strings.HasPrefix(y, "lambda$")
	oneUnnamed := x == "lambda$null$" || y == "lambda$null$"
	return x == y || bothLambdas && oneUnnamed
}

func byKey(members []*member) map[string]*member { return lo.KeyBy(members, (*member).key) }

func (c *comparison) method(x, y *member) {
	name := "method " + x.name + x.desc
	a := x.outline()
	b := y.outline()
	if slices.ContainsFunc(a, hasUnnamedParameters) != slices.ContainsFunc(b, hasUnnamedParameters) {
		a = slices.DeleteFunc(a, hasUnnamedParameters)
		b = slices.DeleteFunc(b, hasUnnamedParameters)
		c.result.Idioms[idiomParameters]++
	}

	if !slices.Equal(a, b) {
		c.recordDiff(name, a, b)
		return
	}

	if x.code == nil || y.code == nil {
		if x.code != y.code {
			c.recordDiff(name, []string{"only one of them has code"}, nil)
		}
		return
	}

	if codeA, codeB := x.code.withOuterFirst(), y.code.withOuterFirst(); (codeA == x.code) != (codeB == y.code) {
		x.code, y.code = codeA, codeB
		c.result.Idioms[idiomOuterLast]++
	}

	aligned := align(x.code, y.code, c.pair)
	renumbered := false
	if !aligned.matches() {
		retry := align(x.code.renumbered(x.parameterSlots()), y.code.renumbered(y.parameterSlots()), c.pair)
		if !retry.matches() {
			c.show(name, aligned.diff())
			return
		}
		aligned = retry
		renumbered = true
	}

	attrsA, debugA, errA := aligned.describe(x.code, aligned.labelA)
	attrsB, debugB, errB := aligned.describe(y.code, aligned.labelB)
	if renumbered {
		attrsA = withoutLocals(x.code, attrsA)
		attrsB = withoutLocals(y.code, attrsB)
		c.result.Idioms[idiomLocals]++
	}

	if errA != nil || errB != nil || !c.sameMetadata(attrsA, attrsB) {
		c.recordDiff(name, attrsA, attrsB)
		return
	}
	if !slices.Equal(debugA, debugB) {
		c.result.DebugDiffers = true
	}

	for idiom, n := range aligned.idioms {
		c.result.Idioms[idiom] += n
	}
}

// sameMetadata compares the metadata of two Code attributes. Types in stack map frames may differ.
func (c *comparison) sameMetadata(a, b []string) bool {
	types := 0
	same := slices.EqualFunc(a, b, func(x, y string) bool {
		if x == y {
			return true
		}
		if !strings.HasPrefix(x, "StackMapTable ") {
			return false
		}
		n, ok := countTypeDiffs(x, y)
		types += n
		return ok
	})

	if same && types > 0 {
		c.result.Idioms[idiomFrameType] += types
	}
	return same
}

// countTypeDiffs counts the class names that differ between two rendered StackMapTables. It returns false if the tables
// differ in anything else.
func countTypeDiffs(x, y string) (int, bool) {
	a := strings.Split(x, " ")
	b := strings.Split(y, " ")
	if len(a) != len(b) {
		return 0, false
	}

	count := 0
	for i := range a {
		if a[i] == b[i] {
			continue
		}
		// A type is written "7 class name", with a bracket or semicolon after it.
		isClassName := i >= 2 && a[i-2] == "7" && a[i-1] == "class"
		if !isClassName || tail(a[i]) != tail(b[i]) {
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

// describe renders the metadata of k with the alignment's labels. The labels equal the instruction indexes, unless the
// alignment skipped a redundant cast.
func (al *alignment) describe(k *code, labels []int32) (attrs, debug []string, err error) {
	if k.metadata != nil && al.idioms[idiomCheckcast] == 0 {
		return k.metadata, k.debug, nil
	}
	return k.describe(al.label(k, labels))
}

// label returns a function that maps a bytecode offset to its label, or to -1 if no instruction starts there.
func (al *alignment) label(k *code, labels []int32) func(int) int {
	return func(pc int) int {
		if i := k.at(pc); i >= 0 {
			return int(labels[i])
		}
		return -1
	}
}

// compareListings records a difference if the listings a and b are not equal.
func (c *comparison) compareListings(title string, a, b []string) {
	if !slices.Equal(a, b) {
		c.recordDiff(title, a, b)
	}
}

// recordDiff records a difference between two listings.
func (c *comparison) recordDiff(title string, a, b []string) { c.show(title, diffLines(a, b)) }

func (c *comparison) show(title string, diff []string) {
	c.result.Level = Different
	c.shown++
	switch {
	case c.shown <= maxDiffs:
		c.result.Diff = append(c.result.Diff, "@@ "+title)
		c.result.Diff = append(c.result.Diff, diff...)
	case c.shown == maxDiffs+1:
		c.result.Diff = append(c.result.Diff, "@@ … and more")
	}
}
