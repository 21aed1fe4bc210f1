package source

import (
	"fmt"
	"io/fs"
	"path"
	"strings"
	"testing/fstest"

	"observer-patch/internal/jvm/jar"
	"observer-patch/internal/upstream/maven"
	"observer-patch/internal/upstream/versions"
)

// generatedPackages maps a module to its generated package, which is in the sources jar but not in the repository.
var generatedPackages = map[string]string{
	"metadata":                "org/apache/kafka/common/metadata/",
	"clients":                 "org/apache/kafka/common/message/",
	"group-coordinator":       "org/apache/kafka/coordinator/group/generated/",
	"transaction-coordinator": "org/apache/kafka/coordinator/transaction/generated/",
	"share-coordinator":       "org/apache/kafka/coordinator/share/generated/",
	"raft":                    "org/apache/kafka/raft/generated/",
	"streams":                 "org/apache/kafka/streams/internals/generated/",
	"storage":                 "org/apache/kafka/server/log/remote/metadata/storage/generated/",
}

// module returns upstream's Gradle module of an artifact: kafka_2.13 is core, kafka-metadata
// is metadata, and so on.
func module(artifact string) (string, error) {
	if m := versions.ModuleFor(artifact); m.Dir != "" {
		return m.Dir, nil
	}
	if m, ok := strings.CutPrefix(artifact, "kafka-"); ok && m != "" {
		return m, nil
	}
	return "", fmt.Errorf("artifact %s: expected kafka_<scala> or kafka-<module>", artifact)
}

// Maven unpacks sources jars in memory, in the layout of the Kafka repository: <module>/src/main/{java,scala}.
// Generated sources are omitted. A corrupt jar is a [*jar.FormatError].
func Maven(jars []maven.Artifact) (*Tree, error) {
	files := fstest.MapFS{}
	var names []string
	for _, j := range jars {
		m, err := module(j.Coordinates.Artifact)
		if err != nil {
			return nil, err
		}
		if err := addSources(files, m, j.Path); err != nil {
			return nil, err
		}
		names = append(names, j.Coordinates.File())
	}
	return &Tree{FS: files, Origin: "maven " + strings.Join(names, ", "), Jars: jars}, nil
}

// addSources adds the source files in a module's sources jar.
func addSources(files fstest.MapFS, module, path string) error {
	j, err := jar.Open(path)
	if err != nil {
		return err
	}
	defer j.Close()

	for _, name := range j.Names() {
		if p, ok := upstreamPath(module, name); ok {
			text, err := j.Read(name)
			if err != nil {
				return err
			}
			files[p] = &fstest.MapFile{Data: text, Mode: 0o644}
		}
	}
	return nil
}

// upstreamPath maps a jar entry to its repository path. It returns false for generated and non-source files.
func upstreamPath(module, entry string) (string, bool) {
	ext := path.Ext(entry)
	isSource := ext == ".java" || ext == ".scala"
	if !isSource || !fs.ValidPath(entry) {
		return "", false
	}
	if g, ok := generatedPackages[module]; ok && strings.HasPrefix(entry, g) {
		return "", false
	}
	return path.Join(module, "src/main", ext[1:], entry), true
}
