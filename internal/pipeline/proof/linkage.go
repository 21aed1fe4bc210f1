package proof

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"observer-patch/internal/errkind"
	"observer-patch/internal/jvm/classfile"
	"observer-patch/internal/jvm/jar"
	"observer-patch/internal/pipeline/compile"
	"observer-patch/internal/upstream/maven"
)

// linker resolves Kafka classes, preferring patched ones to those in the jars.
type linker struct {
	patched map[string][]byte // by entry
	jars    []*jar.Jar
	// removed holds the classes and members that the patch removes. A member appears both as "<class> <name>
	// <descriptor>" and without its class.
	removed map[string]bool
	// required holds the abstract methods that the patch adds, by class. They include the accessors of trait fields.
	required map[string][]string
}

// CheckLinkage verifies that the patched classes are binary compatible with the Kafka classes that are not
// recompiled. Otherwise a changed signature would compile, and then cause a LinkageError in the broker. An
// incompatibility is an [errkind.Drift] error.
func CheckLinkage(modules []compile.Module, classpath []maven.Artifact) error {
	l := linker{patched: map[string][]byte{}, removed: map[string]bool{}, required: map[string][]string{}}
	for _, a := range classpath {
		if a.Coordinates.Group == "org.apache.kafka" {
			j, err := jar.Open(a.Path)
			if err != nil {
				return err
			}
			defer j.Close()
			l.jars = append(l.jars, j)
		}
	}
	for _, m := range modules {
		maps.Copy(l.patched, m.Patched.Classes)
	}
	for _, m := range modules {
		for _, entry := range m.Removed {
			if l.patched[entry] == nil { // otherwise it moved to another module
				l.removed[strings.TrimSuffix(entry, ".class")] = true
			}
		}
	}
	if err := l.checkDeleted(); err != nil {
		return err
	}
	for _, m := range modules {
		if m.Unpatched == nil {
			return errors.New("the unpatched files were not compiled: nothing can be compared")
		}
		for entry, class := range m.Unpatched.Classes {
			if now := l.patched[entry]; now != nil && !bytes.Equal(class, now) {
				if err := l.compare(class, now); err != nil {
					return fmt.Errorf("%s: %w", entry, err)
				}
			}
		}
	}
	if len(l.removed)+len(l.required) == 0 {
		return nil
	}
	return l.check()
}

// checkDeleted rejects patched classes that use a deleted class, which the compiler still finds in the release's jar.
func (l *linker) checkDeleted() error {
	for _, entry := range slices.Sorted(maps.Keys(l.patched)) {
		uses, err := classfile.Uses(l.patched[entry])
		if err != nil {
			return fmt.Errorf("%s: %w", entry, err)
		}
		if i := slices.IndexFunc(uses, func(use string) bool { return l.removed[use] }); i >= 0 {
			return errkind.Drift.Errorf("the patch deletes %s, but %s uses it; keep the class, or remove that use",
				uses[i], entry)
		}
	}
	return nil
}

// compare records the incompatible changes between two builds of a class.
func (l *linker) compare(before, after []byte) error {
	old, err := classfile.ParseOutline(before)
	if err != nil {
		return err
	}
	now, err := classfile.ParseOutline(after)
	if err != nil {
		return err
	}
	if (old.Access^now.Access)&classfile.Interface != 0 {
		l.removed[old.Name] = true // callers and subclasses need recompiling
	}
	for member, access := range now.Members {
		wasAbstract := old.Members[member]&classfile.Abstract != 0
		if access&classfile.Abstract != 0 && !wasAbstract {
			l.required[now.Name] = append(l.required[now.Name], member)
		}
	}
	for _, super := range now.Supers {
		if !slices.Contains(old.Supers, super) {
			if err := l.requireAbstract(super); err != nil {
				return err
			}
		}
	}
	for member, was := range old.Members {
		access, still := now.Members[member]
		if !still {
			if still, err = l.inherits(now, member, 0); err != nil {
				return err
			}
		} else if (was^access)&classfile.Static != 0 {
			still = false // callers need recompiling
		}
		if !still {
			l.removed[old.Name+" "+member] = true
			l.removed[member] = true
		}
	}
	return nil
}

// requireAbstract records the abstract methods of a new supertype and its ancestors.
func (l *linker) requireAbstract(name string) error {
	o, found, err := l.outline(name)
	if !found {
		return err
	}
	for member, access := range o.Members {
		if access&classfile.Abstract != 0 {
			l.required[name] = append(l.required[name], member)
		}
	}
	for _, super := range o.Supers {
		if err := l.requireAbstract(super); err != nil {
			return err
		}
	}
	return nil
}

// objectMethods are the methods of java.lang.Object that classes commonly override.
var objectMethods = []string{"toString ()Ljava/lang/String;", "equals (Ljava/lang/Object;)Z", "hashCode ()I"}

// inherits reports whether o inherits member, ignoring declarations with an access flag in without. Supertypes
// outside Kafka are assumed not to declare it, since nearly every class has one.
func (l *linker) inherits(o classfile.Outline, member string, without int) (bool, error) {
	if strings.HasPrefix(member, "<init> ") {
		return false, nil // a constructor is not inherited
	}
	for _, super := range o.Supers {
		if super == "java/lang/Object" {
			if slices.Contains(objectMethods, member) {
				return true, nil
			}
			continue
		}
		parent, found, err := l.outline(super)
		if err != nil {
			return false, err
		}
		if !found {
			continue
		}
		if access, has := parent.Members[member]; has && access&without == 0 && !l.removed[parent.Name+" "+member] {
			return true, nil
		}
		if has, err := l.inherits(parent, member, without); has || err != nil {
			return has, err
		}
	}
	return false, nil
}

// unimplemented returns an abstract method that the patch adds to a supertype and o does not implement, or "".
func (l *linker) unimplemented(o, parent classfile.Outline) (string, error) {
	for _, super := range parent.Supers {
		for _, method := range l.required[super] {
			if access, has := o.Members[method]; has && access&classfile.Abstract == 0 {
				continue
			}
			if has, err := l.inherits(o, method, classfile.Abstract); !has || err != nil {
				return super + " " + method, err
			}
		}
		ancestor, found, err := l.outline(super)
		if err != nil {
			return "", err
		}
		if !found {
			continue
		}
		if method, err := l.unimplemented(o, ancestor); method != "" || err != nil {
			return method, err
		}
	}
	return "", nil
}

// outline parses a Kafka class, given its internal name. found is false for any other class, and on error.
func (l *linker) outline(name string) (o classfile.Outline, found bool, err error) {
	class, err := l.find(name + ".class")
	if err != nil || class == nil {
		return o, false, err
	}
	o, err = classfile.ParseOutline(class)
	return o, err == nil, err
}

// find returns a Kafka class file, or nil.
func (l *linker) find(entry string) ([]byte, error) {
	if class := l.patched[entry]; class != nil {
		return class, nil
	}
	for _, j := range l.jars {
		if j.Has(entry) {
			return j.Read(entry)
		}
	}
	return nil, nil
}

// isUnresolved reports whether a reference no longer resolves. A reference to an inherited member names the subclass,
// so supertypes are searched too.
func (l *linker) isUnresolved(use string) (bool, error) {
	owner, member, _ := strings.Cut(use, " ")
	if l.removed[use] || !l.removed[member] {
		return l.removed[use], nil
	}
	o, found, err := l.outline(owner)
	if !found {
		return false, err
	}
	if _, has := o.Members[member]; has {
		return false, nil
	}
	if inherited, err := l.inherits(o, member, 0); inherited || err != nil {
		return false, err
	}
	for _, super := range o.Supers {
		if lost, err := l.isUnresolved(super + " " + member); lost || err != nil {
			return lost, err
		}
	}
	return false, nil // declared outside Kafka
}

// check returns an error that lists the unpatched classes that no longer link.
func (l *linker) check() error {
	var problems []error
	for _, j := range l.jars {
		for _, entry := range j.Names() {
			name, ok := strings.CutSuffix(entry, ".class")
			if !ok || l.patched[entry] != nil || l.removed[name] {
				continue
			}
			class, err := j.Read(entry)
			if err != nil {
				return err
			}
			problem, err := l.problem(class)
			if err != nil {
				return fmt.Errorf("%s: %w", entry, err)
			}
			if problem != "" {
				problems = append(problems, fmt.Errorf("  %s %s", name, problem))
			}
		}
	}
	if len(problems) == 0 {
		return nil
	}
	return errkind.Drift.Errorf(
		"the patch breaks binary compatibility with these classes, which are not recompiled:\n%w\n"+
			"Keep the old members alongside the new ones, and give new methods a body. "+
			"If you cannot, build with Gradle: see 'observer-patch help build.md'", errors.Join(problems...))
}

// problem describes the first linkage error of an unpatched class, or returns "".
func (l *linker) problem(class []byte) (string, error) {
	uses, err := classfile.Uses(class)
	if err != nil {
		return "", err
	}
	for _, use := range uses {
		if lost, err := l.isUnresolved(use); lost || err != nil {
			return "uses " + use, err
		}
	}
	if len(l.required) == 0 {
		return "", nil
	}
	o, err := classfile.ParseOutline(class)
	if err != nil || o.Access&classfile.Abstract != 0 {
		return "", err
	}
	method, err := l.unimplemented(o, o)
	if method != "" {
		method = "does not implement " + method
	}
	return method, err
}
