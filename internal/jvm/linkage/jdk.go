package linkage

import (
	"slices"
	"strings"
)

// jdkMembers maps the most common JDK supertypes to their members, as name and descriptor. The table lets the linkage
// check resolve inherited members without an installed JDK.
var jdkMembers = map[string][]string{
	"java/lang/Object": {
		"toString()Ljava/lang/String;", "equals(Ljava/lang/Object;)Z", "hashCode()I", "getClass()Ljava/lang/Class;",
		"clone()Ljava/lang/Object;", "finalize()V", "notify()V", "notifyAll()V", "wait()V", "wait(J)V", "wait(JI)V",
	},
	"java/io/Closeable":               {"close()V"},
	"java/io/Flushable":               {"flush()V"},
	"java/io/Serializable":            {},
	"java/lang/AutoCloseable":         {"close()V"},
	"java/lang/Cloneable":             {},
	"java/lang/Comparable":            {"compareTo(Ljava/lang/Object;)I"},
	"java/lang/Runnable":              {"run()V"},
	"java/lang/annotation/Annotation": {"annotationType()Ljava/lang/Class;"},
	"java/util/EventListener":         {},
}

func hasUnknownMembers(types []string) bool {
	return slices.ContainsFunc(types, func(name string) bool { return jdkMembers[name] == nil })
}

// isJDK reports whether a class is in a JDK namespace. Libraries also use some of these namespaces, such as javax.
func isJDK(class string) bool {
	prefixes := []string{"java/", "javax/", "jdk/", "sun/", "com/sun/", "org/ietf/", "org/w3c/", "org/xml/"}
	return slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(class, prefix) })
}

// jdkRoots maps a suffix of JDK class names to the common supertype of those classes. For example, every JDK class
// whose name ends in Exception extends Throwable.
var jdkRoots = map[string]string{
	"Error":        "java/lang/Throwable",
	"Exception":    "java/lang/Throwable",
	"InputStream":  "java/io/InputStream",
	"OutputStream": "java/io/OutputStream",
	"List":         "java/util/List",
	"Map":          "java/util/Map",
	"Set":          "java/util/Set",
}

// withJDKRoots returns types together with their supertypes according to jdkRoots.
func withJDKRoots(types []string) []string {
	all := slices.Clone(types)
	for _, name := range types {
		for suffix, root := range jdkRoots {
			if strings.HasPrefix(name, "java/") && strings.HasSuffix(name, suffix) {
				all = append(all, root)
			}
		}
	}
	return all
}
