package host_test

import (
	"crypto/sha256"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/deploy/host"
	"observer-patch/internal/errkind"
	"observer-patch/test/framework/hosttest"
)

// install and doctor must both accept a separately compiled but equivalent class as unmodified (stock), whether or not
// the patch replaces that class.
func TestAnotherCompileIsStock(t *testing.T) {
	for class, method := range map[string]string{"kafka/Kafka": "main", "kafka/cluster/Partition": "isr"} {
		t.Run(strings.ReplaceAll(class, "/", "."), func(t *testing.T) {
			with := func(methods ...string) *fixture {
				s := newFixture(t)
				core := hosttest.StockJars()[hosttest.Core]
				core[class+".class"] = hosttest.Class(class, methods...)
				require.NoError(t, hosttest.WriteJar(s.lib(hosttest.Core), core, repackTime))
				return s
			}
			otherConstants := with("Unused.constant", method)
			assert.Empty(t, codes(otherConstants.diagnose()))
			assert.NoError(t, otherConstants.install())

			forged := with(method, "backdoor")
			assert.Equal(t, []string{"warning modified-jar"}, codes(forged.diagnose()))
			assert.Equal(t, errkind.Refused, errkind.Of(forged.install()))
		})
	}
}

// The class digests here are fake, so the test fails if doctor parses a jar whose file digest already matches.
func TestDoctorDoesNotParsePublishedFiles(t *testing.T) {
	s := newFixture(t)
	stock := host.Stock{}
	for name := range hosttest.StockJars() {
		content, err := os.ReadFile(s.lib(name))
		require.NoError(t, err)
		stock[name] = host.StockJar{File: fmt.Sprintf("%x", sha256.Sum256(content)), Classes: "of " + name}
	}
	h, err := host.Open(s.home)
	require.NoError(t, err)
	defer h.Close()
	r, err := h.Diagnose("", stock)
	require.NoError(t, err)
	assert.Empty(t, codes(r))
}
