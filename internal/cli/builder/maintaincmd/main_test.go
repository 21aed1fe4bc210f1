package maintaincmd_test

import (
	"testing"

	"observer-patch/test/framework/clitest"
)

func TestMain(m *testing.M) { clitest.Main(m, nil) }

func TestScripts(t *testing.T) { clitest.Scripts(t, nil) }
