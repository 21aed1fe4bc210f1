package image_test

import (
	"runtime"
	"strings"
	"testing"

	"github.com/samber/lo"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/deploy/image"
	"observer-patch/internal/errkind"
	"observer-patch/test/framework/hosttest"
)

func TestPlatformSpellings(t *testing.T) {
	const both = "linux/amd64 linux/arm64"
	for _, test := range []struct {
		name, base, requested, want string
		kind                        errkind.Kind
	}{
		{name: "duplicates", base: both, requested: "linux/arm64/v8 linux/aarch64 arm64 Linux/ARM64", want: "linux/arm64"},
		{name: "commas in a recipe", base: both, requested: "linux/x86_64,aarch64", want: both},
		{name: "crane's all", base: both, requested: "all arm64", want: both},
		{name: "buildx's local", base: "linux/" + runtime.GOARCH, requested: "local", want: "linux/" + runtime.GOARCH},
		{name: "aliases in the base", base: "linux/x86_64 linux/arm64/v8", requested: both, want: both},
		{name: "a newer processor", base: both, requested: "linux/amd64/v3 linux/arm64/v8.2 linux/arm64/v9", want: both},
		{name: "the best variant", base: "linux/amd64 linux/amd64/v2", requested: "linux/amd64/v3", want: "linux/amd64/v2"},
		{name: "the only variant", base: "linux/arm64/v9", requested: "linux/arm64", want: "linux/arm64/v9"},
		{name: "an older processor", base: "linux/arm64/v9", requested: "linux/arm64/v8", kind: errkind.Refused},
		{name: "32 bits would skip the arm64 check", base: "linux/arm/v7", requested: "arm64", kind: errkind.Refused},
		{name: "an ambiguous base", base: "linux/arm64 linux/aarch64", kind: errkind.Refused},
		{name: "a variant that hides the architecture", base: "linux/arm64/../amd64", kind: errkind.Refused},
		{name: "another system", base: both, requested: "darwin/arm64", kind: errkind.Refused},
		{name: "a mistake after all", base: both, requested: "all graviton", kind: errkind.Invalid},
	} {
		t.Run(test.name, func(t *testing.T) {
			var base image.Base
			for platform := range strings.FieldsSeq(test.base) {
				base.Images = append(base.Images, newBaseImage(t, platform, nil))
			}

			selected, err := base.SelectPlatforms(strings.Fields(test.requested))

			require.Equal(t, test.kind, errkind.Of(err), err)
			var got []string
			for _, img := range selected {
				got = append(got, lo.Must(image.Platform(img)))
			}
			require.Equal(t, test.want, strings.Join(got, " "))
		})
	}
}

func TestNoSpellingSkipsTheARM64Check(t *testing.T) {
	fips := file{name: "libs/fips.jar", content: repackJar(t, hosttest.Contents{"linux/aarch64/a.so": "MZ"})}
	for _, platform := range []string{"linux/aarch64", "Linux/ARM64", "linux/arm64/v8", "linux/arm64/v9", "/arm64"} {
		var base image.Base
		base.Images = append(base.Images, newBaseImage(t, platform, append(stockFiles(t, "libs"), fips)))
		spec := image.Spec{Bundle: newBundle(t), Base: &base, Temp: t.TempDir()}
		spec.ARM64Exceptions = []string{"fips.jar"}

		r, err := image.Build(t.Context(), spec)

		require.NoError(t, err, platform)
		require.Len(t, r.Images[0].Excepted, 1, platform)
	}
}
