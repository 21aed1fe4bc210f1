package compile

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"observer-patch/internal/jvm/classfile"
	"observer-patch/internal/jvm/jar"
)

// needsWholeModule reports whether a user's patch to Scala files requires compiling the entire module. That is the case
// if compiling only those files does not reproduce the published classes, because scalac inlines differently. It is
// also the case if other classes may contain copies of the changed code.
func (m *Module) needsWholeModule() (bool, error) {
	upstream, err := jar.Open(m.Jar.Path)
	if err != nil {
		return false, err
	}
	defer upstream.Close()

	changed, err := m.changedClasses()
	if err != nil {
		return false, err
	}

	for entry, class := range m.Unpatched.Classes {
		f := m.SourceOf(entry, class)
		if !isScala(f.Path) {
			continue
		}
		if !upstream.Has(entry) {
			return true, nil
		}

		published, err := upstream.Read(entry)
		if err != nil {
			return false, err
		}
		if result, err := classfile.Compare(published, class); err != nil || result.Level == classfile.Different {
			return true, err
		}

		if m.Extra[f.Path] != nil && slices.Contains(changed, entry) {
			if copied, err := mayBeCopied(f.Before, class, m.Patched.Classes[entry]); copied || err != nil {
				return true, err
			}
		}
	}
	return false, nil
}

var sealedClass = regexp.MustCompile(`\bsealed\s+(case\s+)?class\b`)

// mayBeCopied reports whether scalac may have copied changed code of a class into other classes. scalac mixes traits
// into subclasses and inlines methods that cannot be overridden, so only the overridable methods of ordinary classes
// are safe.
func mayBeCopied(source, before, after []byte) (bool, error) {
	if after == nil || sealedClass.Match(source) {
		return true, nil
	}

	old, oldErr := classfile.ParseOutline(before)
	now, nowErr := classfile.ParseOutline(after)
	if err := cmp.Or(oldErr, nowErr); err != nil {
		return false, err
	}
	if old.Access&(classfile.Final|classfile.Abstract) != 0 { // includes objects and traits
		return true, nil
	}

	return slices.ContainsFunc(changedMethods(old, now), func(m classfile.Method) bool {
		return old.Members[m.Name+" "+m.Descriptor]&classfile.Final != 0 && !strings.HasPrefix(m.Name, "$anonfun$")
	}), nil
}
