package main

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"observer-patch/internal/cli/exit"
	"observer-patch/test/cmd/observer-lab/labcmd"
	"observer-patch/test/framework/clitest"
)

func TestMain(m *testing.M) { clitest.Main(m, clitest.Programs{"observer-lab": main}) }

func TestLabScripts(t *testing.T) { clitest.Scripts(t, nil) }

func TestLabOutputWriteError(t *testing.T) {
	var stderr strings.Builder
	code := labcmd.Run(t.Context(), clitest.Env(clitest.FullDisk{}, &stderr), []string{"list", "-o", "json"})
	assert.Equal(t, exit.Failed, code)
	assert.Contains(t, stderr.String(), "no space left on device")
}
