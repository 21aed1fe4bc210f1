// Package linkage finds the LinkageErrors (JLS chapter 13) that replacing jars or classes on a class path would cause.
// It does not need a JVM. Such a replacement is called an [Exchange].
//
// Every class path has unresolved references to optional dependencies, so a reference is reported only if the exchange
// breaks or introduces it. Reflection is not examined. References from the versioned classes of a multi-release jar are
// checked, but those classes are never used to resolve a reference from another jar.
package linkage

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"path"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"sync"

	"github.com/samber/lo"
	"golang.org/x/sync/errgroup"

	"observer-patch/internal/jvm/classfile"
	"observer-patch/internal/jvm/jar"
)

// Kind is a way in which a class fails to link.
type Kind string

// Each value is the middle part of a message "CLASS KIND TARGET"; see [Problem.String].
const (
	Missing        Kind = "uses the missing"
	Inaccessible   Kind = "may not access"
	Changed        Kind = "was compiled for another kind (static, instance or interface) of"
	BadSupertype   Kind = "can no longer inherit from"
	OverridesFinal Kind = "overrides the final"
	Unimplemented  Kind = "does not implement"
)

// Cause says why a class fails to link.
type Cause struct {
	Kind   Kind
	Target classfile.Use
}

// Problem is a class that fails to link. Jar is a file name, and Class is in internal form.
type Problem struct {
	Jar   string
	Class string
	Cause
}

// String describes the problem on one line.
func (p Problem) String() string {
	target := strings.ReplaceAll(p.Target.Class, "/", ".")
	if p.Target.Name != "" {
		target += "." + p.Target.Name + ":" + p.Target.Descriptor
	}
	return fmt.Sprintf("%s: %s %s %s", p.Jar, strings.ReplaceAll(p.Class, "/", "."), p.Kind, target)
}

// Report is the result of [Check]. Its lists are sorted.
type Report struct {
	Problems []Problem
	// Absent lists the packages that the added jars newly refer to, but that are not on the class path. They may be
	// optional dependencies.
	Absent []string
	// Unreadable lists the kept jars with classes that could not be checked.
	Unreadable []string
	// JavaBefore and JavaAfter are the minimum Java versions, such as 11, that the class path needs before and after the
	// exchange.
	JavaBefore int
	JavaAfter  int
}

// Exchange describes a change to a class path. It lists the paths of the jars that stay on the class path (Kept), that
// are taken off it (Removed), and that are put on it (Added).
type Exchange struct {
	Kept    []string
	Removed []string
	Added   []string
}

// archive is an open jar.
type archive struct {
	jar.Reader
	name    string
	classes []string
	// versioned maps the entries under META-INF/versions (JEP 238), without ".class", to their class names.
	versioned map[string]string
}

var versionedEntry = regexp.MustCompile(`^(META-INF/versions/\d+/([^-]+))\.class$`)

func newArchive(j jar.Reader, name string) *archive {
	a := &archive{Reader: j, name: name, classes: Classes(j), versioned: map[string]string{}}
	for _, entry := range j.Names() {
		if m := versionedEntry.FindStringSubmatch(entry); m != nil {
			a.versioned[m[1]] = m[2]
		}
	}
	return a
}

// Classes returns the internal names of the classes in a jar, excluding the versioned classes of a multi-release jar.
func Classes(j jar.Reader) []string {
	return lo.FilterMap(j.Names(), func(entry string, _ int) (string, bool) {
		class, ok := strings.CutSuffix(entry, ".class")
		return class, ok && !strings.HasPrefix(class, "META-INF/") && !strings.HasSuffix(class, "-info")
	})
}

// site is a reference together with the class and jar that contain it.
type site struct {
	jar   *archive
	class string
	classfile.Use
}

type checker struct {
	before *ClassPath
	after  *ClassPath
	report Report
	// jdkUses is the set of JDK members that any scanned class refers to. These members are assumed to exist.
	jdkUses map[classfile.Use]bool
	// javaVersions maps each jar to the Java versions of its classes, excluding versioned classes.
	javaVersions map[*archive][]int
}

// Check compares a class path before and after an exchange. A file that is not a jar, or an unreadable class in an
// added jar, is an error.
func Check(ctx context.Context, e Exchange) (*Report, error) {
	all, err := Open(slices.Concat(e.Kept, e.Removed, e.Added))
	if err != nil {
		return nil, err
	}
	defer all.Close()

	kept := all.archives[:len(e.Kept)]
	removed := all.archives[len(kept):][:len(e.Removed)]
	added := all.archives[len(kept)+len(removed):]
	return check(ctx, kept, removed, added, nil)
}

// check compares the class paths before and after an exchange. The libraries are on both class paths, but their own
// references are not examined.
func check(ctx context.Context, kept, removed, added, libraries []*archive) (*Report, error) {
	// A kept jar may contain its own copy of the exchanged classes, and a JVM may load either copy. Put the exchanged jars
	// first, so that such a copy cannot hide a broken reference.
	c := &checker{
		before:       newClassPath(slices.Concat(removed, kept, libraries)),
		after:        newClassPath(slices.Concat(added, kept, libraries)),
		jdkUses:      map[classfile.Use]bool{},
		javaVersions: map[*archive][]int{},
	}

	if err := c.checkAdded(ctx, removed, added); err != nil {
		return nil, err
	}
	if err := c.checkKept(ctx, kept, removed); err != nil {
		return nil, err
	}

	r := &c.report
	r.JavaBefore = c.javaOf(slices.Concat(kept, removed))
	r.JavaAfter = c.javaOf(slices.Concat(kept, added))
	slices.SortFunc(r.Problems, func(a, b Problem) int { return cmp.Compare(a.String(), b.String()) })
	r.Problems = slices.Compact(r.Problems)
	r.Absent = slices.Compact(slices.Sorted(slices.Values(r.Absent)))
	r.Unreadable = slices.Compact(slices.Sorted(slices.Values(r.Unreadable)))
	return r, nil
}

// javaOf returns the Java version that the jars need. For each jar it uses the median over its classes rather than the
// maximum, because JLine, which Kafka ships, contains a few optional classes for the newest Java.
func (c *checker) javaOf(jars []*archive) int {
	needed := 0
	for _, a := range jars {
		if javaVersions := slices.Sorted(slices.Values(c.javaVersions[a])); len(javaVersions) > 0 {
			needed = max(needed, javaVersions[len(javaVersions)/2])
		}
	}
	return needed
}

// scan parses all classes of the jars in parallel, and calls visit for each, never concurrently. If a class cannot be
// read, visit receives the error.
func (c *checker) scan(
	ctx context.Context, jars []*archive, visit func(a *archive, class *classfile.Linkage, err error) error,
) error {
	var mutex sync.Mutex
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(min(runtime.GOMAXPROCS(0), 4)) // more goroutines would only wait for the mutex
	for _, a := range jars {
		group.Go(func() error {
			own := lo.Keyify(lo.Values(a.versioned))
			for _, name := range slices.Concat(a.classes, lo.Keys(a.versioned)) {
				class, err := a.read(name)
				if err == nil && a.versioned[name] != "" {
					class.Uses = lo.Reject(class.Uses, func(u classfile.Use, _ int) bool { return lo.HasKey(own, u.Class) })
				}

				mutex.Lock()
				if err == nil {
					c.recordUses(class)
				}
				if err == nil && a.versioned[name] == "" {
					c.javaVersions[a] = append(c.javaVersions[a], class.Java)
				}

				err = cmp.Or(visit(a, class, err), ctx.Err())
				mutex.Unlock()
				if err != nil {
					return err
				}
			}
			return nil
		})
	}
	return group.Wait()
}

// recordUses records which JDK members a class uses, and rewrites its references to array types. An array of objects is
// replaced by its element class. An array of primitives is replaced by the referring class, which always resolves.
func (c *checker) recordUses(class *classfile.Linkage) {
	for i, ref := range class.Uses {
		if element, isArray := strings.CutPrefix(ref.Class, "["); isArray {
			class.Uses[i] = classfile.Use{Class: class.Name}
			if name, ofObjects := strings.CutPrefix(strings.TrimLeft(element, "["), "L"); ofObjects {
				class.Uses[i].Class = strings.TrimSuffix(name, ";")
			}
		} else if strings.HasPrefix(ref.Class, "java/") && !c.jdkUses[ref] {
			c.jdkUses[ref] = true
		}
	}
}

func (c *checker) add(a *archive, class string, cause Cause) {
	c.report.Problems = append(c.report.Problems, Problem{Jar: a.name, Class: class, Cause: cause})
}

// checkKept finds the classes of the kept jars that linked before, and no longer do.
func (c *checker) checkKept(ctx context.Context, kept, removed []*archive) error {
	exchanged := newClassPath(removed).providers
	changed := c.changedMembers(exchanged)
	var suspects []site
	subtypes := map[string][]string{}
	err := c.scan(ctx, kept, func(a *archive, class *classfile.Linkage, err error) error {
		if err != nil {
			c.report.Unreadable = append(c.report.Unreadable, a.name)
			return nil
		}

		for _, super := range supertypes(class) {
			subtypes[super] = append(subtypes[super], class.Name)
		}

		for _, ref := range class.Uses {
			// A reference to an inherited member goes through the subclass, which may be in any jar.
			mayInheritChange := changed[ref.Member] && c.after.providers[ref.Class] != nil
			if exchanged[ref.Class] != nil || mayInheritChange {
				suspects = append(suspects, site{jar: a, class: class.Name, Use: ref})
			}
		}
		return nil
	})
	if err != nil {
		return err
	}

	subclasses := descendants(slices.Collect(maps.Keys(exchanged)), subtypes)
	for _, u := range suspects {
		if exchanged[u.Class] != nil || subclasses[u.Class] {
			c.compare(u)
		}
	}

	for class := range subclasses {
		for _, cause := range lo.Without(c.after.conflicts(class), c.before.conflicts(class)...) {
			c.add(c.after.providers[class], class, cause)
		}
	}
	return nil
}

// changedMembers compares the given classes before and after the exchange. It returns the members, declared or
// inherited, that were removed or have different access flags.
func (c *checker) changedMembers(classes map[string]*archive) map[classfile.Member]bool {
	members := func(p *ClassPath, name string) map[classfile.Member]int {
		all := map[classfile.Member]int{}
		hierarchy, _ := p.hierarchy(name)
		for _, class := range slices.Backward(hierarchy) {
			maps.Copy(all, class.Members)
		}
		return all
	}

	changed := map[classfile.Member]bool{}
	for name := range classes {
		now := members(c.after, name)
		for member, was := range members(c.before, name) {
			access, still := now[member]
			differs := !still || access != was
			if differs && member.Name != "<init>" {
				changed[member] = true
			}
		}
	}
	return changed
}

// descendants returns the direct and indirect subtypes of the classes.
func descendants(classes []string, subtypes map[string][]string) map[string]bool {
	found := map[string]bool{}
	for queue := classes; len(queue) > 0; queue = queue[1:] {
		for _, name := range subtypes[queue[0]] {
			if !found[name] {
				found[name] = true
				queue = append(queue, name)
			}
		}
	}
	return found
}

// compare reports a reference that the exchange breaks.
func (c *checker) compare(u site) {
	before := c.before.resolve(u.class, u.Use)
	after := c.after.resolve(u.class, u.Use)
	wasBroken := before.state == missing || before.state == inaccessible
	if !wasBroken {
		for _, super := range lo.Without(c.after.absentSupertypes(u.Class), c.before.absentSupertypes(u.Class)...) {
			c.add(u.jar, u.class, Cause{Kind: Missing, Target: classfile.Use{Class: super}})
		}
	}

	switch {
	case wasBroken, before == after:
	case after.state == inaccessible:
		c.add(u.jar, u.class, Cause{Kind: Inaccessible, Target: u.Use})
	case after.state == missing, after.state == undecided && before.state == resolved && !c.inheritsFromJDK(u.Use):
		c.add(u.jar, u.class, Cause{Kind: Missing, Target: u.Use})
	case after.kind != before.kind:
		c.add(u.jar, u.class, Cause{Kind: Changed, Target: u.Use})
	}
}

// inheritsFromJDK reports whether a JDK supertype is known to declare the member. In that case the exchange removed
// only an override, and the reference still resolves.
func (c *checker) inheritsFromJDK(ref classfile.Use) bool {
	_, external := c.after.hierarchy(ref.Class)
	return slices.ContainsFunc(withJDKRoots(external), func(super string) bool {
		return c.jdkUses[classfile.Use{Class: super, Member: ref.Member}]
	})
}

// checkAdded reports the references of the added jars that the other jars do not resolve. A reference that was already
// unresolved in the removed jars is tolerated.
func (c *checker) checkAdded(ctx context.Context, removed, added []*archive) error {
	tolerated := map[Cause]bool{}
	optional := map[string]bool{} // packages with references that were already unresolved
	err := c.scan(ctx, removed, func(a *archive, class *classfile.Linkage, err error) error {
		if err != nil {
			return nil // skip unreadable classes
		}
		for _, cause := range c.before.externalFailures(a, class) {
			tolerated[cause] = true
			optional[path.Dir(cause.Target.Class)] = true
		}
		return nil
	})
	if err != nil {
		return err
	}

	packages := map[string][]*archive{}
	for class, a := range c.after.providers {
		if name := path.Dir(class); !slices.Contains(packages[name], a) {
			packages[name] = append(packages[name], a)
		}
	}

	return c.scan(ctx, added, func(a *archive, class *classfile.Linkage, err error) error {
		if err != nil {
			return fmt.Errorf("%s: %w", a.name, err)
		}

		for _, cause := range c.after.externalFailures(a, class) {
			target := cause.Target.Class
			name := path.Dir(target)
			existed := c.before.providers[target] != nil
			switch {
			case tolerated[cause]:
			case existed, len(lo.Without(packages[name], a)) > 0 && !isJDK(target), c.after.providers[target] != nil:
				c.add(a, class.Name, cause)
			case !isJDK(target) && !optional[name] && packages[name] == nil:
				c.report.Absent = append(c.report.Absent, strings.ReplaceAll(name, "/", "."))
			}
		}
		return nil
	})
}

// externalFailures returns the linkage failures between class, which is in jar a, and the other jars. It omits
// references to members that may be inherited from a supertype outside the class path.
func (p *ClassPath) externalFailures(a *archive, class *classfile.Linkage) []Cause {
	isOutsideJar := func(name string) bool { return p.providers[name] != a && !strings.HasPrefix(name, "java/") }
	var causes []Cause
	for _, ref := range class.Uses {
		if strings.HasPrefix(ref.Class, "java/") {
			continue
		}

		// A class of the jar itself may inherit the member from another jar.
		leavesJar := isOutsideJar(ref.Class) || ref.Name != "" && p.inheritsAcrossJars(ref.Class)
		if !leavesJar {
			continue
		}

		switch state := p.resolve(class.Name, ref).state; {
		case state == missing:
			causes = append(causes, Cause{Kind: Missing, Target: ref})
		case state == inaccessible && ref.Name != "" && isOutsideJar(ref.Class): // InnerClasses may list private classes
			causes = append(causes, Cause{Kind: Inaccessible, Target: ref})
		}
	}

	if _, external := p.hierarchy(class.Name); hasUnknownMembers(external) {
		return causes // a JDK supertype may implement the methods that appear to be missing
	}

	return append(causes, lo.Filter(p.conflicts(class.Name), func(c Cause, _ int) bool {
		return isOutsideJar(c.Target.Class)
	})...)
}

func (p *ClassPath) inheritsAcrossJars(name string) bool {
	classes, _ := p.hierarchy(name)
	own := p.providers[name]
	return slices.ContainsFunc(classes, func(c *classfile.Linkage) bool { return p.providers[c.Name] != own })
}
