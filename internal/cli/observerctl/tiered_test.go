package observerctl_test

import (
	"testing"

	"observer-patch/internal/cli/exit"
)

// [withConsole] simulates one broker for each rack name in its argument, numbered from 1. c.run(code, line, texts...)
// runs observerctl, and requires that exit code and those texts in the output.

func TestTieredTopicsAreNamed(t *testing.T) {
	const warning = "tiered topics: archive."
	withConsole(t, "a b c d", func(c console) {
		c.CreateTopic("orders", 1, []int32{1, 2, 3})
		c.CreateTopic("archive", 1, []int32{1, 2, 3})
		c.SetTopicConfig("archive", "remote.storage.enable", "true")

		c.run(exit.Done, "protect --all --observer 4 --yes", warning)
		c.runReadOnly(exit.Done, "status -v", warning)
	})
}
