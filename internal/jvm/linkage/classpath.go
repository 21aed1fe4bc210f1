package linkage

import (
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"observer-patch/internal/jvm/classfile"
	"observer-patch/internal/jvm/jar"
)

// ClassPath resolves references as a JVM does (JVMS 5.4.3). It is not safe for concurrent use.
type ClassPath struct {
	archives []*archive
	files    []*os.File
	// providers maps each class name to the first jar that contains the class.
	providers map[string]*archive
	loaded    map[string]*classfile.Linkage
}

func newClassPath(archives []*archive) *ClassPath {
	p := &ClassPath{archives: archives, providers: map[string]*archive{}, loaded: map[string]*classfile.Linkage{}}
	for _, a := range slices.Backward(archives) {
		for _, class := range a.classes {
			p.providers[class] = a
		}
	}
	return p
}

// Open opens jars, given in lookup order. A file that is not a jar is an error. The caller closes the class path.
func Open(paths []string) (*ClassPath, error) {
	var opened ClassPath
	for _, name := range paths {
		file, err := os.Open(name)
		if err != nil {
			return nil, errors.Join(err, opened.Close())
		}
		opened.files = append(opened.files, file)

		j, err := jar.NewReader(file)
		if err != nil {
			return nil, errors.Join(err, opened.Close())
		}
		opened.archives = append(opened.archives, newArchive(j, filepath.Base(name)))
	}

	p := newClassPath(opened.archives)
	p.files = opened.files
	return p, nil
}

// Close closes the jars.
func (p *ClassPath) Close() (err error) {
	for _, file := range p.files {
		err = errors.Join(err, file.Close())
	}
	return err
}

// load returns the named class, or nil if it is missing or unreadable.
func (p *ClassPath) load(name string) *classfile.Linkage {
	class, done := p.loaded[name]
	if a := p.providers[name]; !done && a != nil {
		class, _ = a.read(name) // the scan reports unreadable classes
		if class != nil {
			class.Uses = nil  // not needed here, and takes most of the memory
			class.Name = name // callers look the class up again by its name
		}
		p.loaded[name] = class
	}
	return class
}

func supertypes(class *classfile.Linkage) []string {
	return append([]string{class.Super}, class.Interfaces...)
}

// hierarchy returns a class followed by its supertypes, and the names of those that are not on the class path.
func (p *ClassPath) hierarchy(name string) (classes []*classfile.Linkage, external []string) {
	seen := map[string]bool{"": true}
	var visit func(name string)
	visit = func(name string) {
		if seen[name] {
			return
		}

		seen[name] = true
		class := p.load(name)
		if class == nil {
			external = append(external, name)
			return
		}

		classes = append(classes, class)
		for _, super := range supertypes(class) {
			visit(super)
		}
	}

	visit(name)
	return classes, external
}

// absentSupertypes returns the supertypes of a class that are in neither a jar nor the JDK. A JVM cannot load a class
// with an absent supertype.
func (p *ClassPath) absentSupertypes(name string) []string {
	_, external := p.hierarchy(name)
	return slices.DeleteFunc(external, func(super string) bool { return super == name || isJDK(super) })
}

// state is the outcome of resolving a reference.
type state int

const (
	resolved state = iota
	// undecided means that no jar declares the member, but it may be inherited from a supertype outside the class path.
	undecided
	missing
	inaccessible
)

// target is what a reference resolves to.
type target struct {
	state state
	// kind holds the access flags that determine the referring instruction: the class's Interface flag and the member's
	// Static flag.
	kind int
}

func (p *ClassPath) resolve(user string, use classfile.Use) target {
	owner := p.load(use.Class)
	if owner == nil {
		return target{state: missing}
	}

	if use.Name == "" {
		if owner.Access&classfile.Public == 0 && path.Dir(user) != path.Dir(owner.Name) {
			return target{state: inaccessible}
		}
		return target{state: resolved}
	}

	kind := owner.Access & classfile.Interface
	classes, external := p.hierarchy(use.Class)
	if use.Name == "<init>" { // constructors are not inherited
		classes = classes[:1]
		external = nil
	}

	for _, class := range classes {
		access, declared := class.Members[use.Member]
		if !declared {
			continue
		}
		if !p.mayAccess(user, class.Name, access) {
			return target{state: inaccessible}
		}
		return target{state: resolved, kind: kind | access&classfile.Static}
	}

	for _, name := range external {
		if slices.Contains(jdkMembers[name], use.Name+use.Descriptor) {
			return target{state: resolved, kind: kind}
		}
	}

	if hasUnknownMembers(external) {
		return target{state: undecided, kind: kind}
	}
	return target{state: missing}
}

// mayAccess reports whether the class user may access a member of the class owner, which is in another jar (JVMS
// 5.4.4). access holds the member's access flags.
func (p *ClassPath) mayAccess(user, owner string, access int) bool {
	switch {
	case access&classfile.Public != 0:
		return true
	case access&classfile.Private != 0:
		return false
	case path.Dir(user) == path.Dir(owner):
		return true
	}

	classes, _ := p.hierarchy(user)
	isOwner := func(class *classfile.Linkage) bool { return class.Name == owner }
	return access&classfile.Protected != 0 && slices.ContainsFunc(classes, isOwner)
}

// conflicts returns the incompatibilities between a class and its supertypes.
func (p *ClassPath) conflicts(name string) []Cause {
	classes, _ := p.hierarchy(name)
	if len(classes) == 0 {
		return nil
	}

	class := classes[0]
	var causes []Cause
	if super := p.load(class.Super); super != nil && super.Access&(classfile.Final|classfile.Interface) != 0 {
		causes = append(causes, Cause{Kind: BadSupertype, Target: classfile.Use{Class: super.Name}})
	}

	for _, name := range class.Interfaces {
		if super := p.load(name); super != nil && super.Access&classfile.Interface == 0 {
			causes = append(causes, Cause{Kind: BadSupertype, Target: classfile.Use{Class: name}})
		}
	}

	for _, super := range classes[1:] {
		for member, access := range super.Members {
			target := classfile.Use{Class: super.Name, Member: member}
			_, overrides := class.Members[member]
			isVirtual := strings.HasPrefix(member.Descriptor, "(") && access&(classfile.Static|classfile.Private) == 0
			if overrides && isVirtual && access&classfile.Final != 0 {
				causes = append(causes, Cause{Kind: OverridesFinal, Target: target})
			}
			if access&classfile.Abstract != 0 && class.Access&classfile.Abstract == 0 && !implements(classes, member) {
				causes = append(causes, Cause{Kind: Unimplemented, Target: target})
			}
		}
	}
	return causes
}

func implements(classes []*classfile.Linkage, method classfile.Member) bool {
	if slices.Contains(jdkMembers["java/lang/Object"], method.Name+method.Descriptor) {
		return true
	}
	return slices.ContainsFunc(classes, func(class *classfile.Linkage) bool {
		access, declared := class.Members[method]
		return declared && access&classfile.Abstract == 0
	})
}

// read parses a class of the jar.
func (a *archive) read(name string) (*classfile.Linkage, error) {
	content, err := a.Read(name + ".class")
	if err != nil {
		return nil, err
	}
	class, err := classfile.ParseLinkage(content)
	if err != nil {
		return nil, fmt.Errorf("%s.class: %w", name, err)
	}
	return class, nil
}
