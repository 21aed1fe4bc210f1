package host_test

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/deploy/host"
	"observer-patch/test/framework/tier"
)

// Matches a thread's credentials in procfs: UIDs, GIDs, supplementary groups and capabilities.
var credentials = regexp.MustCompile(`(?m)^(Uid|Gid|Groups|CapInh|CapPrm|CapEff|CapAmb):.*`)

// printCredentials drops privileges to the home's owner and prints each thread's credentials.
func printCredentials() int {
	h, err := host.Open(os.Getenv(childHome))
	if err == nil {
		err = h.ActAsOwner()
	}
	if err != nil {
		fmt.Println(err)
		return 1
	}
	found := map[string]bool{}
	threads, _ := filepath.Glob("/proc/self/task/*/status")
	for _, t := range threads {
		text, err := os.ReadFile(t)
		if err != nil {
			fmt.Println(err)
			return 1
		}
		for _, line := range credentials.FindAllString(string(text), -1) {
			found[line] = true
		}
	}
	for _, line := range slices.Sorted(maps.Keys(found)) {
		fmt.Println(line)
	}
	return 0
}

func TestPrivilegeDropCoversAllThreads(t *testing.T) {
	tier.CI(t)
	tier.Root(t)
	s := newFixture(t)
	require.NoError(t, os.Chown(s.home, nobody, nobody))
	out, err := s.command("credentials", 0, 0).CombinedOutput()
	require.NoError(t, err, "%s", out)
	none := "\t0000000000000000\n"
	assert.Equal(t, "CapAmb:"+none+"CapEff:"+none+"CapInh:"+none+"CapPrm:"+none+
		"Gid:\t65534\t65534\t65534\t65534\nGroups:\t \nUid:\t65534\t65534\t65534\t65534\n", string(out))
}
