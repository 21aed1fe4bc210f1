package cli_test

import (
	"archive/tar"
	"os"
	"path/filepath"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"github.com/rogpeppe/go-internal/testscript"

	"observer-patch/test/framework/hosttest"
)

// kafkaBase writes what 'docker save' makes of an image with the release that kafka-home's bundle is for: kafka-base
// FILE.
func kafkaBase(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 1 {
		ts.Fatalf("usage: kafka-base FILE")
	}
	root := ts.MkAbs(args[0] + ".root")
	ts.Check(hosttest.MakeHome(filepath.Join(root, "opt", "kafka")))
	packed, err := os.Create(root + ".tar")
	ts.Check(err)
	w := tar.NewWriter(packed)
	ts.Check(w.AddFS(os.DirFS(root)))
	ts.Check(w.Close())
	ts.Check(packed.Close())
	layer, err := tarball.LayerFromFile(packed.Name())
	ts.Check(err)
	image, err := mutate.ConfigFile(empty.Image, &v1.ConfigFile{
		OS: "linux", Architecture: "arm64", RootFS: v1.RootFS{Type: "layers"},
	})
	ts.Check(err)
	image, err = mutate.AppendLayers(image, layer)
	ts.Check(err)
	ts.Check(tarball.WriteToFile(ts.MkAbs(args[0]), name.MustParseReference("kafka:4.1.0"), image))
}
