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
	uses := map[string]bool{}
	for i, c := range p.constants {
		switch c.tag {
		case tagClass:
			name, err := p.class(i)
			if err != nil {
				return nil, err
			}
			uses[name] = true
		case tagField, tagMethod, tagInterface:
			owner, name, desc, err := p.reference(c)
			if err != nil {
				return nil, err
			}
			uses[owner+" "+name+" "+desc] = true
		}
	}
	return slices.Sorted(maps.Keys(uses)), nil
}
