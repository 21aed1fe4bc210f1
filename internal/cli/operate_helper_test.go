package cli_test

import (
	"context"
	"testing"

	"observer-patch/test/framework/clitest"
)

// These serve operate_test.go until it moves to clustercmd.

func runCLI(_ *testing.T, ctx context.Context, args ...string) (code int, stdout, stderr string) {
	result := clitest.RunContext(ctx, args...)
	return result.Code, result.Stdout, result.Stderr
}

var mustRun = clitest.MustRun
