package cli

import (
	"slices"

	"github.com/spf13/cobra"

	"observer-patch/internal/errkind"
)

// The names of the two programs.
const (
	Builder     = "observer-patch"
	Observerctl = "observerctl"
)

// commandsOf lists the top-level commands of each program. Neither program links the other's commands, so this is how
// it recognizes them. A test compares the lists with the command trees.
var commandsOf = map[string][]string{
	Builder: {
		"versions", "apply", "generate", "verify", "image", "tarball", "release",
		"install", "rollback", "doctor", "demo", "check", "sentinel", "anchors",
	},
	Observerctl: {
		"context", "status", "lag", "watch", "protect", "policy", "promote",
		"demote", "switchover", "drain", "reassign", "failover", "salvage", "quorum",
	},
}

// ProgramOf returns the name of the program that provides a top-level command, or "" if neither does.
func ProgramOf(command string) string {
	for program, commands := range commandsOf {
		if slices.Contains(commands, command) {
			return program
		}
	}
	return ""
}

// addRedirects adds a hidden command for each command of another program. It accepts any flags and arguments, and
// fails with the name of the right program.
func addRedirects(root *cobra.Command) {
	for _, program := range []string{Builder, Observerctl} {
		if program == root.Name() {
			continue
		}
		for _, name := range commandsOf[program] {
			root.AddCommand(&cobra.Command{
				Use:                name,
				Hidden:             true,
				DisableFlagParsing: true,
				RunE:               func(cmd *cobra.Command, _ []string) error { return CheckProgram(cmd) },
			})
		}
	}
}

// CheckProgram returns a usage error if cmd only stands in for a command of another program.
func CheckProgram(cmd *cobra.Command) error {
	program := ProgramOf(cmd.Name())
	if program == "" || cmd.Parent() != cmd.Root() || program == cmd.Root().Name() {
		return nil
	}
	return errkind.Invalid.Errorf("%q is a command of %s; run '%[2]s %[1]s' instead", cmd.Name(), program)
}
