package framework

import (
	"os/exec"
	"testing"

	"observer-patch/test/framework/tier"
)

// InstallFromConda installs packages from conda-forge into the new directory prefix. args are the packages, such as
// "openjdk=8", and further flags of 'conda create'.
func InstallFromConda(t testing.TB, prefix string, args ...string) {
	t.Helper()
	conda, err := exec.LookPath("micromamba")
	if err != nil {
		conda = tier.Program(t, "conda")
	}
	create := []string{"create", "-q", "-y", "--override-channels", "-c", "conda-forge", "-p", prefix}
	Exec(t, conda, append(create, args...)...)
}
