package compile

import "observer-patch/internal/patch"

// UnpatchedUnit returns the unit that [Direct] builds for one unpatched file of core.
func UnpatchedUnit(in Inputs, path string, text []byte) (Unit, error) {
	m := Module{
		Name:  "core",
		Jar:   JarOf(in.Classpath, "core", in.Target.Scala),
		Files: []patch.File{{Path: path, Before: text, After: text}},
	}
	u, err := in.unit(&m, unpatched, nil)
	return u, err
}
