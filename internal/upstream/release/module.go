package release

import (
	"slices"
	"strings"
)

// Module is a module of upstream's build whose jar is in the binary distribution.
type Module struct {
	// Dir is its directory in upstream's repository, such as "connect/runtime".
	Dir string
	// Artifact is the Maven artifact ID. That of core lacks the Scala version.
	Artifact string
	// Broker is set if the jar is on the compile class path of core.
	Broker bool
}

// Modules lists the patchable modules in the dependency order of the newest release. Not every release has all.
var Modules = []Module{
	{"clients", "kafka-clients", true},
	{"server-common", "kafka-server-common", true},
	{"storage/api", "kafka-storage-api", true},
	{"storage", "kafka-storage", true},
	{"raft", "kafka-raft", true},
	{"metadata", "kafka-metadata", true},
	{"coordinator-common", "kafka-coordinator-common", true},
	{"group-coordinator/group-coordinator-api", "kafka-group-coordinator-api", true},
	{"group-coordinator", "kafka-group-coordinator", true},
	{"transaction-coordinator", "kafka-transaction-coordinator", true},
	{"share-coordinator", "kafka-share-coordinator", true},
	{"server", "kafka-server", true},
	{"tools/tools-api", "kafka-tools-api", true},
	{"core", "kafka", true},
	{"connect/api", "connect-api", false},
	{"connect/json", "connect-json", false},
	{"connect/transforms", "connect-transforms", false},
	{"connect/runtime", "connect-runtime", false},
	{"connect/file", "connect-file", false},
	{"connect/basic-auth-extension", "connect-basic-auth-extension", false},
	{"connect/mirror-client", "connect-mirror-client", false},
	{"connect/mirror", "connect-mirror", false},
	{"streams", "kafka-streams", false},
	{"tools", "kafka-tools", false},
	{"shell", "kafka-shell", false},
}

// The lists of versions.lock that only builds with a user's patch need.
const (
	ExtraSources   = "extra-source"    // the sources jars of all modules but core and metadata
	ExtraClasspath = "extra-classpath" // Connect, Streams, the tools, and their dependencies beyond the broker's
)

// ModuleAt returns the module in a directory, or the zero Module.
func ModuleAt(dir string) Module {
	return findModule(func(m Module) bool { return m.Dir == dir })
}

// ModuleFor returns the module of an artifact ID, such as "kafka_2.13", or the zero Module.
func ModuleFor(artifact string) Module {
	artifact, _, _ = strings.Cut(artifact, "_")
	return findModule(func(m Module) bool { return m.Artifact == artifact })
}

func findModule(matches func(Module) bool) Module {
	if i := slices.IndexFunc(Modules, matches); i >= 0 {
		return Modules[i]
	}
	return Module{}
}

// UpstreamJDK returns the major version of the JDK that compiled the published jars. It was established for 3.7.1
// and 4.1.0 by reproducing their classes, and is assumed for the other releases of the same major version.
func (r Release) UpstreamJDK() int {
	if r.Version.Major() < 4 {
		return 8
	}
	return 21
}
