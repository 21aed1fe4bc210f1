// Package classfile parses Java class files (JVMS chapter 4) and compares them semantically. The build uses it to
// verify that recompiled classes match the classes in Kafka's published jars. An idiom is a known, harmless difference
// in the bytecode that two compilers emit for the same source.
package classfile

import "fmt"

// Level grades the difference between two class files, from Identical to Different.
type Level int

const (
	// Identical classes have the same bytes.
	Identical Level = iota
	// Equivalent classes have the same members, code and attributes once the constant pool is resolved.
	Equivalent
	// Idioms means equivalent except for known compiler differences; see [Result.Idioms].
	Idioms
	// Different classes differ in any other way, and fail verification.
	Different
)

var levelNames = [...]string{"identical", "equivalent", "compiler differences", "different"}

// String returns the lower-case name that reports use.
func (l Level) String() string {
	if l < 0 || int(l) >= len(levelNames) {
		return fmt.Sprintf("level(%d)", int(l))
	}
	return levelNames[l]
}

// MarshalText encodes the level as its name. An undefined level is an error.
func (l Level) MarshalText() ([]byte, error) {
	if l < 0 || int(l) >= len(levelNames) {
		return nil, fmt.Errorf("unknown class similarity %d", int(l))
	}
	return []byte(levelNames[l]), nil
}

// UnmarshalText parses the name of a level. An unknown name is an error.
func (l *Level) UnmarshalText(text []byte) error {
	for i, name := range levelNames {
		if name == string(text) {
			*l = Level(i)
			return nil
		}
	}
	return fmt.Errorf("unknown class similarity %q: expected one of %v", text, levelNames)
}
