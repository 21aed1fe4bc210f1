package classfile

import (
	"maps"
	"slices"
)

// Uses returns the classes and members that a class file refers to, sorted. Members have the form "<class> <name>
// <descriptor>". A malformed constant pool is an error.
func Uses(data []byte) ([]string, error) {
	r := &reader{b: data}
	r.u4() // magic
	r.u4() // version
	p := readPool(r)
	if r.err != nil {
		return nil, r.err
	}
	references, err := p.references()
	if err != nil {
		return nil, err
	}
	uses := map[string]bool{}
	for _, use := range references {
		if use.Name == "" {
			uses[use.Class] = true
		} else {
			uses[use.Class+" "+use.Name+" "+use.Descriptor] = true
		}
	}
	return slices.Sorted(maps.Keys(uses)), nil
}
