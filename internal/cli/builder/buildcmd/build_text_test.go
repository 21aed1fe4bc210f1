package buildcmd

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/cli/builder/cmdutil"
	"observer-patch/internal/upstream/versions"
)

func TestSuggestedBaseExists(t *testing.T) {
	matrix, err := cmdutil.NewEnv(nil).Matrix()
	require.NoError(t, err)

	for _, test := range []struct{ name, version, mode, scala, want string }{
		{name: "upstream's first image", version: "3.7.0", want: "--base docker.io/apache/kafka:3.7.0"},
		{name: "before the first image", version: "3.6.2", want: "--tarball kafka_2.13-3.6.2.tgz "},
		{name: "no image has Scala 2.12", version: "3.9.2", scala: "2.12", want: "--tarball kafka_2.12-3.9.2.tgz "},
		{name: "the images run KRaft", version: "3.9.2", mode: "zk", want: "--tarball kafka_2.13-3.9.2.tgz "},
		{name: "an untested version", version: "4.1.99", want: "--sha512 kafka_2.13-4.1.99.tgz.sha512"},
	} {
		target, err := matrix.Target(test.version, versions.Variant{Mode: test.mode, Scala: test.scala})
		require.NoError(t, err)
		assert.Contains(t, baseFlags(target), test.want, test.name)
	}
}
