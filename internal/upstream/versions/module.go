package versions

import (
	"strings"

	"github.com/samber/lo"
)

// Module is a module of upstream's build whose jar is in the binary distribution.
type Module struct {
	// Dir is its directory in upstream's repository, such as "connect/runtime".
	Dir string
	// Artifact is the Maven artifact ID. For core it is "kafka", without the Scala version.
	Artifact string
	// Broker is set if the jar is on the compile class path of core.
	Broker bool
	// Scala is set if upstream's build compiles Scala in it.
	Scala bool
}

// Modules lists the patchable modules in the dependency order of the newest Kafka version. Older versions lack some of
// them.
var Modules = []Module{
	{Dir: "clients", Artifact: "kafka-clients", Broker: true},
	{Dir: "server-common", Artifact: "kafka-server-common", Broker: true},
	{Dir: "storage/api", Artifact: "kafka-storage-api", Broker: true},
	{Dir: "storage", Artifact: "kafka-storage", Broker: true},
	{Dir: "raft", Artifact: "kafka-raft", Broker: true},
	{Dir: "metadata", Artifact: "kafka-metadata", Broker: true},
	{Dir: "coordinator-common", Artifact: "kafka-coordinator-common", Broker: true},
	{Dir: "group-coordinator/group-coordinator-api", Artifact: "kafka-group-coordinator-api", Broker: true},
	{Dir: "group-coordinator", Artifact: "kafka-group-coordinator", Broker: true},
	{Dir: "transaction-coordinator", Artifact: "kafka-transaction-coordinator", Broker: true},
	{Dir: "share-coordinator", Artifact: "kafka-share-coordinator", Broker: true},
	{Dir: "server", Artifact: "kafka-server", Broker: true},
	{Dir: "tools/tools-api", Artifact: "kafka-tools-api", Broker: true},
	{Dir: "core", Artifact: "kafka", Broker: true, Scala: true},
	{Dir: "connect/api", Artifact: "connect-api"},
	{Dir: "connect/json", Artifact: "connect-json"},
	{Dir: "connect/transforms", Artifact: "connect-transforms"},
	{Dir: "connect/runtime", Artifact: "connect-runtime"},
	{Dir: "connect/file", Artifact: "connect-file"},
	{Dir: "connect/basic-auth-extension", Artifact: "connect-basic-auth-extension"},
	{Dir: "connect/mirror-client", Artifact: "connect-mirror-client"},
	{Dir: "connect/mirror", Artifact: "connect-mirror"},
	{Dir: "streams", Artifact: "kafka-streams"},
	{Dir: "tools", Artifact: "kafka-tools"},
	{Dir: "shell", Artifact: "kafka-shell"},
}

// Names of the artifact lists in versions.lock that are needed only by patches to additional modules.
const (
	ExtraSources   = "extra-source"    // the sources jars of the modules that the patch does not change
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
	module, _ := lo.Find(Modules, matches)
	return module
}

// UpstreamJDK returns the major version of the JDK that compiled the published jars. It was established for 3.7.1 and
// 4.1.0 by reproducing their classes, and is assumed for the other Kafka versions of the same major version.
func (r Release) UpstreamJDK() int {
	if r.Version.Major() < 4 {
		return 8
	}
	return 21
}
