// Package hosttest creates small fake Kafka installations (homes) and bundles for tests. A bundle is the directory of
// patched jars that 'observer-patch apply' writes; see package bundle.
package hosttest

import (
	"archive/zip"
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"observer-patch/internal/deploy/host"
	"observer-patch/internal/jvm/jar"
	"observer-patch/internal/pipeline/bundle"
	"observer-patch/internal/pipeline/proof"
)

// File names of the fixture's jars.
const (
	Core     = "kafka_2.13-4.1.0.jar"
	Metadata = "kafka-metadata-4.1.0.jar"
	Clients  = "kafka-clients-4.1.0.jar"
)

// Contents maps the entry names of a jar to their content.
type Contents map[string]string

// padding enlarges the core and metadata jars, so that copying them takes measurable time.
var padding = strings.Repeat("padding\n", 16<<10)

// StockJars returns the stock jars by file name.
func StockJars() map[string]Contents {
	manifest := "Manifest-Version: 1.0\r\nVersion: 4.1.0\r\n\r\n"
	return map[string]Contents{
		Core: {
			"META-INF/MANIFEST.MF":            manifest,
			"LICENSE":                         "licence",
			"kafka/Kafka.class":               Class("kafka/Kafka", "main"),
			"kafka/cluster/Partition.class":   Class("kafka/cluster/Partition", "isr"),
			"kafka/cluster/Partition$1.class": "nested",
			"bulk":                            padding,
		},
		Metadata: {
			"META-INF/MANIFEST.MF": manifest,
			"org/apache/kafka/controller/ReplicationControlManager.class": "controller",
			"org/apache/kafka/image/MetadataImage.class":                  "image",
			"bulk": padding,
		},
		Clients: {"META-INF/MANIFEST.MF": manifest, "org/apache/kafka/clients/KafkaClient.class": "client"},
	}
}

// Changed returns the patched jars by file name. Each has one class replaced and one added; core also has one
// removed.
func Changed(generation, hooks string) map[string]Contents {
	return changedBy("full", generation, hooks)
}

func changedBy(profile, generation, hooks string) map[string]Contents {
	out := StockJars()
	delete(out, Clients)
	properties := fmt.Sprintf("# changed\ngeneration=%s\nprofile=%s\nmode=kraft\nrelease=4.1.0\nscala=2.13\nhooks=ids\n"+
		"hooks.sha256=%s\nartifacts=kafka,kafka-metadata\n", generation, profile, sum([]byte(hooks)))
	for _, c := range out {
		c[bundle.PropertiesEntry] = properties
	}
	out[Core]["kafka/cluster/Partition.class"] = "partition with hooks " + generation + hooks
	out[Core]["kafka/observer/ObserverIds.class"] = "facade"
	delete(out[Core], "kafka/cluster/Partition$1.class")
	out[Metadata]["org/apache/kafka/controller/ReplicationControlManager.class"] = "controller with hooks " +
		generation + hooks
	out[Metadata]["org/apache/kafka/controller/ObserverReplicas.class"] = "reader"
	return out
}

// WriteJar writes entries to path in name order, with modification time at.
func WriteJar(path string, entries Contents, at time.Time) error {
	var out bytes.Buffer
	z := zip.NewWriter(&out)
	for _, name := range slices.Sorted(maps.Keys(entries)) {
		w, err := createEntry(z, name, entries[name], at)
		if err != nil {
			return err
		}
		if _, err := w.Write([]byte(entries[name])); err != nil {
			return err
		}
	}
	if err := z.Close(); err != nil {
		return err
	}
	return os.WriteFile(path, out.Bytes(), 0o644)
}

// createEntry starts an entry for content. The padding is left uncompressed, so that it keeps its size.
func createEntry(z *zip.Writer, name, content string, at time.Time) (io.Writer, error) {
	if content != padding {
		return z.CreateHeader(&zip.FileHeader{Name: name, Method: zip.Deflate, Modified: at})
	}
	return z.CreateRaw(&zip.FileHeader{
		Name:               name,
		Method:             zip.Store,
		CRC32:              crc32.ChecksumIEEE([]byte(content)),
		CompressedSize64:   uint64(len(content)),
		UncompressedSize64: uint64(len(content)),
	})
}

var packed = time.Date(2025, 9, 2, 0, 0, 0, 0, time.UTC)

// MakeHome creates a stock Kafka 4.1.0 home in dir.
func MakeHome(dir string) error {
	for _, sub := range []string{"libs", "bin", "config"} {
		if err := os.MkdirAll(filepath.Join(dir, sub), 0o755); err != nil {
			return err
		}
	}
	for name, entries := range StockJars() {
		if err := WriteJar(filepath.Join(dir, "libs", name), entries, packed); err != nil {
			return err
		}
	}
	if err := os.WriteFile(filepath.Join(dir, "NOTICE"), []byte(Notice), 0o644); err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(dir, "config", "server.properties"),
		[]byte("process.roles=broker,controller\n"), 0o644)
}

// Notice is the NOTICE of a home from [MakeHome].
const Notice = "the notice of the distribution\nThe Apache Software Foundation\n"

// Stock returns the digests of the jars of [StockJars]. It writes them to the scratch directory dir.
func Stock(dir string) (host.Stock, error) {
	if err := MakeHome(dir); err != nil {
		return nil, err
	}
	stock := host.Stock{}
	for name := range StockJars() {
		digest, err := jar.ClassesDigestAt(filepath.Join(dir, "libs", name))
		if err != nil {
			return nil, err
		}
		stock[name] = host.StockJar{Classes: digest}
	}
	return stock, nil
}

// MakeBundle creates a bundle in dir that can be installed into a home from [MakeHome]. It includes the verification
// result, proof.json, only if proven is set.
func MakeBundle(dir, generation, hooks string, proven bool) error {
	return makeBundle(dir, "full", generation, hooks, proven)
}

// MakeMinimalBundle is like [MakeBundle], for the minimal profile.
func MakeMinimalBundle(dir string) error { return makeBundle(dir, "minimal", "1", "minimal", true) }

// MakeBundleOf is like [MakeBundle] for a bundle that patches only the given jars.
func MakeBundleOf(dir, hooks string, jars ...string) error {
	return makeBundle(dir, "full", "1", hooks, true, jars...)
}

func makeBundle(dir, profile, generation, hooks string, proven bool, jars ...string) error {
	if len(jars) == 0 {
		jars = []string{Metadata, Core}
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	stock := StockJars()
	files := map[string][]byte{
		bundle.DiffFile:    []byte("a diff: " + hooks + "\n"),
		bundle.NoticeFile:  []byte("the notice of the core jar\n\n----\n\nMODIFIED: a notice\n"),
		bundle.LicenseFile: []byte("a license\n"),
		bundle.ChangesFile: []byte("the changes\n"),
		bundle.SBOMFile:    []byte("{}\n"),
	}
	statement := bundle.Statement{Type: "https://in-toto.io/Statement/v1", PredicateType: "https://slsa.dev/provenance/v1"}
	definition := &statement.Predicate.BuildDefinition
	definition.BuildType = "urn:observer-patch:build:overlay:1"
	definition.External = bundle.External{
		Release: "4.1.0", Mode: "kraft", Scala: "2.13", Profile: profile, Proof: "proven",
	}
	definition.Internal.HooksSHA256 = sum(files[bundle.DiffFile])
	var proofFile struct {
		Modules []module `json:"modules"`
	}
	changed := changedBy(profile, generation, hooks)
	for _, name := range jars {
		path := filepath.Join(dir, name)
		if err := WriteJar(path, stock[name], packed); err != nil {
			return err
		}
		before, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		artifact := strings.TrimSuffix(name, "-4.1.0.jar")
		definition.ResolvedDependencies = append(definition.ResolvedDependencies, bundle.Resource{
			URI:    "pkg:maven/org.apache.kafka/" + artifact + "@4.1.0",
			Digest: map[string]string{"sha256": sum(before)},
		})
		if err := WriteJar(path, changed[name], packed); err != nil {
			return err
		}
		after, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		statement.Subject = append(statement.Subject, bundle.Resource{
			Name:   name,
			Digest: map[string]string{"sha256": sum(after)},
		})
		files[name] = after
		proofFile.Modules = append(proofFile.Modules, module{Jar: name, Entries: entries(stock[name], changed[name])})
	}
	var err error
	if files[bundle.ProvenanceFile], err = json.Marshal(statement); err != nil {
		return err
	}
	if proven {
		if files[bundle.ProofFile], err = json.Marshal(proofFile); err != nil {
			return err
		}
	}
	var sums strings.Builder
	for _, name := range slices.Sorted(maps.Keys(files)) {
		fmt.Fprintf(&sums, "%s  %s\n", sum(files[name]), name)
	}
	files[bundle.SumsFile] = []byte(sums.String())
	for name, text := range files {
		if err := os.WriteFile(filepath.Join(dir, name), text, 0o644); err != nil {
			return err
		}
	}
	return nil
}

type module struct {
	Jar     string        `json:"jar"`
	Entries proof.Entries `json:"entries"`
}

func entries(before, after Contents) proof.Entries {
	e := proof.Entries{}
	for name, text := range before {
		c := proof.Change{Entry: name, ReleaseDigest: jar.EntryDigest(name, []byte(text))}
		switch now, ok := after[name]; {
		case !ok:
			e.Removed = append(e.Removed, c)
		case now != text:
			e.Replaced = append(e.Replaced, c)
		}
	}
	for name := range after {
		if _, ok := before[name]; !ok {
			e.Added = append(e.Added, proof.Change{Entry: name})
		}
	}
	return e
}

func sum(content []byte) string {
	digest := sha256.Sum256(content)
	return hex.EncodeToString(digest[:])
}
