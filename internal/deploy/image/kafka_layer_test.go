package image_test

import (
	"archive/tar"
	"compress/gzip"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/deploy/image"
	"observer-patch/test/framework/hosttest"
)

// kafkaLayer builds an image layer from a small Kafka tarball whose bin directory contains the given script.
func kafkaLayer(t *testing.T, script string) (*image.KafkaLayer, error) {
	dir := t.TempDir()
	require.NoError(t, hosttest.MakeHome(filepath.Join(dir, "k")))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "k", "bin", script), nil, 0o700))

	out, err := os.Create(filepath.Join(t.TempDir(), "k.tgz"))
	require.NoError(t, err)
	z := gzip.NewWriter(out)
	w := tar.NewWriter(z)
	require.NoError(t, errors.Join(w.AddFS(os.DirFS(dir)), w.Close(), z.Close(), out.Close()))

	return image.NewKafkaLayer(t.Context(), out.Name(), "", t.TempDir())
}

func TestTarballRequiresJREBaseWithShell(t *testing.T) {
	_, err := kafkaLayer(t, "other.sh")
	require.ErrorContains(t, err, "kafka-server-start.sh")
	layer, err := kafkaLayer(t, "kafka-server-start.sh")
	require.NoError(t, err)

	jre := []file{{name: "bin/java"}, {name: "bin/dirname"}, {name: "bin/grep"}, {name: "bin/sed"}}
	bash := file{name: "usr/bin/bash"}
	tests := []struct {
		name    string
		more    []file
		refusal string
	}{
		{name: "a base with every program that Kafka's scripts need is accepted", more: []file{bash}},
		{name: "no shell", refusal: "lacks bash"},
		{name: "another Kafka", more: []file{bash, {name: "srv/" + hosttest.Core}}, refusal: "already contains Kafka"},
		{name: "a link above Kafka's home", more: []file{bash, {name: "opt", link: "usr"}}, refusal: "symbolic link"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			base := baseWith(t, slices.Concat(jre, test.more))

			_, err := image.Build(t.Context(), image.Spec{Bundle: newBundle(t), Base: base, Kafka: layer, Temp: t.TempDir()})

			if test.refusal == "" {
				assert.NoError(t, err)
			} else {
				assert.ErrorContains(t, err, test.refusal)
			}
		})
	}
}
