package maven

import (
	"cmp"
	"slices"
	"strings"

	"github.com/Masterminds/semver/v3"
	"github.com/samber/lo"

	"observer-patch/internal/upstream/versions"
)

const kafka = "org.apache.kafka"

// Versions of the logging libraries in the 3.x distributions.
const (
	reload4j = "1.2.25"
	slf4j    = "1.7.36"
)

// log4j is the Log4j version of 4.0. From 4.1 on, core declares it as a dependency.
const log4j = "2.24.3"

// runsUpstreamTests reports whether upstream's tests are run against the patched jars of a Kafka version.
func runsUpstreamTests(version string) bool {
	switch version {
	case "3.7.1", "3.9.2", "4.1.0", "4.3.1", "4.4.0":
		return true
	}
	return false
}

func jar(group, artifact, version string) Coordinates {
	return Coordinates{Group: group, Artifact: artifact, Version: version, Extension: "jar"}
}

func classified(artifact, version, classifier string) Coordinates {
	c := jar(kafka, artifact, version)
	c.Classifier = classifier
	return c
}

// withoutConnect excludes the Connect runtime from the dependencies of kafka-tools. Only the Connect plugin tool needs
// that runtime. Including it would double the number of dependencies, some of which were not published for Kafka 4.0.1.
var withoutConnect = []string{kafka + ":connect-runtime"}

// releaseProjects returns the Maven projects that resolve the class paths of the broker and the tools.
func releaseProjects(r versions.Release) []Project {
	v := r.String()
	var out []Project
	for _, scala := range r.Scala {
		core := jar(kafka, "kafka_"+scala, v)
		out = append(out,
			Project{Name: v + "-core-" + scala, Roots: []Coordinates{core}},
			Project{
				Name:    v + "-tools-" + scala,
				Roots:   []Coordinates{core, jar(kafka, "kafka-tools", v)},
				Exclude: withoutConnect,
			})
	}
	return out
}

// dependentProjects returns the compiler, logging and test projects, whose versions follow from core's
// dependencies.
func dependentProjects(r versions.Release, classpaths map[string][]Coordinates) []Project {
	v := r.String()
	var out []Project
	for _, scala := range r.Scala {
		core := classpaths[v+"-core-"+scala]
		out = append(out,
			Project{
				Name:  v + "-scalac-" + scala,
				Roots: []Coordinates{jar("org.scala-lang", "scala-compiler", versionOf(core, "scala-library"))},
			},
			Project{Name: v + "-logging-" + scala, Roots: loggingRoots(r, core)})
	}

	if runsUpstreamTests(v) {
		out = append(out, Project{Name: v + "-test", Roots: testRoots(r)})
	}
	return out
}

// loggingRoots returns the SLF4J binding and backend, without which a broker logs nothing.
func loggingRoots(r versions.Release, core []Coordinates) []Coordinates {
	if r.Version.Major() < 4 {
		return []Coordinates{jar("ch.qos.reload4j", "reload4j", reload4j), jar("org.slf4j", "slf4j-reload4j", slf4j)}
	}
	version := cmp.Or(versionOf(core, "log4j-core"), log4j)
	const group = "org.apache.logging.log4j"
	return []Coordinates{
		jar(group, "log4j-api", version), jar(group, "log4j-core", version), jar(group, "log4j-slf4j-impl", version),
	}
}

// testRoots returns upstream's test jars and the libraries that run them.
func testRoots(r versions.Release) []Coordinates {
	v := r.String()
	modules := []string{
		"kafka_2.13", "kafka-metadata", "kafka-clients", "kafka-server-common", "kafka-storage", "kafka-storage-api",
		"kafka-raft", "kafka-group-coordinator", "kafka-server",
	}

	// The console launcher must match the JUnit version of upstream's test utilities.
	console := "1.10.2"
	var out []Coordinates
	if r.Version.Major() >= 4 {
		modules = append(modules, "kafka-share-coordinator")
		console = "1.13.1"
		// This module has its test utilities in the main jar.
		out = append(out, jar(kafka, "kafka-test-common-runtime", v))
	}

	if r.Version.GreaterThanEqual(semver.MustParse("4.4.0-0")) { // the utilities have moved out of the test jars
		out = append(out, jar(kafka, "kafka-test-common-internal-api", v))
		for _, m := range append(lo.Without(modules, "kafka_2.13"), "kafka-coordinator-common") {
			out = append(out, classified(m, v, "test-fixtures"))
		}
	} else if r.Version.Major() == 4 {
		modules = slices.Insert(modules, len(modules)-1, "kafka-test-common-runtime", "kafka-test-common-internal-api")
	}
	for _, m := range modules {
		out = append(out, classified(m, v, "test"))
	}

	return append(out,
		jar("org.junit.platform", "junit-platform-console-standalone", console),
		jar("org.mockito", "mockito-core", "5.10.0"),
		jar("org.mockito", "mockito-junit-jupiter", "5.10.0"),
		jar("org.hamcrest", "hamcrest", "2.2"),
		jar("org.bouncycastle", "bcpkix-jdk18on", "1.77"))
}

func versionOf(list []Coordinates, artifact string) string {
	for _, c := range list {
		if c.Artifact == artifact {
			return c.Version
		}
	}
	return ""
}

// lockedLists returns the artifact lists that versions.lock stores for a Kafka version; see [versions.LockedRelease].
func lockedLists(r versions.Release, classpaths map[string][]Coordinates) map[string][]Coordinates {
	v := r.String()
	out := map[string][]Coordinates{}
	if slices.Contains(r.Sources, "maven") {
		out["source"] = SourcesOf(r)
	}

	for _, scala := range r.Scala {
		// The logging backend is a compile-only dependency of core.
		compile := extend(classpaths[v+"-core-"+scala], withoutBinding(classpaths[v+"-logging-"+scala]))
		out["classpath/"+scala] = compile
		out["module/"+scala] = modules(compile)
		out["scalac/"+scala] = classpaths[v+"-scalac-"+scala]
		withTools := extend(compile, classpaths[v+"-tools-"+scala])
		out["lab/"+scala] = extend(withTools, classpaths[v+"-logging-"+scala])
	}

	if list := classpaths[v+"-test"]; list != nil {
		out["test"] = extend(out["classpath/2.13"], list)
	}
	return out
}

// extend returns a, followed by the artifacts of b that a lacks. Versions are ignored in the comparison.
func extend(a, b []Coordinates) []Coordinates {
	missing := lo.Reject(b, func(c Coordinates, _ int) bool {
		return slices.ContainsFunc(a, func(other Coordinates) bool {
			return other.Group == c.Group && other.Artifact == c.Artifact && other.Classifier == c.Classifier
		})
	})
	return slices.Concat(a, missing)
}

func withoutBinding(list []Coordinates) []Coordinates {
	return lo.Reject(list, func(c Coordinates, _ int) bool {
		return c.Artifact == "slf4j-reload4j" || c.Artifact == "log4j-slf4j-impl"
	})
}

// modules returns Kafka's own jars, core first.
func modules(list []Coordinates) []Coordinates {
	return lo.Filter(list, func(c Coordinates, _ int) bool {
		return c.Group == kafka && !strings.HasPrefix(c.Artifact, "connect-")
	})
}
