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

// commandsOf lists the top-level commands of each program, so that each program can recognize the other's commands
// without importing them. A test checks that the lists match the command trees.
var commandsOf = map[string][]string{
	Builder: {
		"versions", "apply", "generate", "verify", "image", "tarball", "smoke", "release",
		"install", "rollback", "doctor", "demo", "check", "sentinel", "anchors",
	},
	Observerctl: {
		"context", "status", "lag", "watch", "protect", "policy", "promote",
		"demote", "elect", "accept-loss", "switchover", "drain", "reassign", "failover", "salvage", "quorum",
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

// addRedirects adds a hidden placeholder for each command of the other program. A placeholder accepts any flags and
// arguments, and returns an error that says which program to run.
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

// CheckProgram returns a usage error if cmd is a placeholder for a command of the other program.
func CheckProgram(cmd *cobra.Command) error {
	program := ProgramOf(cmd.Name())
	if program == "" || cmd.Parent() != cmd.Root() || program == cmd.Root().Name() {
		return nil
	}
	return errkind.Invalid.Errorf("%q is a command of %s; run '%[2]s %[1]s' instead", cmd.Name(), program)
}
