package image

import (
	"runtime/debug"
	"testing"

	"github.com/stretchr/testify/require"

	"observer-patch/internal/errkind"
)

func TestObserverctlWithAnUnknownModuleIsRefused(t *testing.T) {
	require.NoError(t, checkLicenses("observerctl", []*debug.Module{{Path: "github.com/twmb/franz-go"}}))

	err := checkLicenses("observerctl", []*debug.Module{{Path: "github.com/twmb/franz"}})
	require.Equal(t, errkind.Refused, errkind.Of(err))
}
