package minimal

import (
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/stretchr/testify/require"

	"observer-patch/internal/cli/exit"
	"observer-patch/test/framework"
	"observer-patch/test/framework/clitest"
)

// commandLine matches a command of observerctl or of Kafka. A comment at its end gives an exit code other than 0.
var commandLine = regexp.MustCompile(`(?m)^ *((?:observerctl|kafka-\S+\.sh) [^#\n]*)(# exits with 1)?`)

type command struct {
	words []string
	code  int
}

// commandsIn returns the commands in one section of the page, with the addresses of this cluster.
func (o *operator) commandsIn(section string) (commands []command) {
	page := clitest.ReadFile(o, framework.RepositoryPath(o, "docs/ship/minimal-profile.md"))
	_, text, found := strings.Cut(page, "\n## "+section+"\n")
	require.True(o, found, section)
	text, _, _ = strings.Cut(text, "\n## ")
	text = strings.NewReplacer("kafka-1:9092", o.Cluster.Node(1).Addr(), "kafka-4:9092", o.Cluster.Node(4).Addr()).
		Replace(text)

	for _, line := range commandLine.FindAllStringSubmatch(text, -1) {
		c := command{words: strings.Fields(line[1]), code: exit.Done}
		if line[2] != "" {
			c.code = exit.Failed
		}
		commands = append(commands, c)
	}
	require.NotEmpty(o, commands, section)
	return commands
}

// follow runs the commands of a section.
func (o *operator) follow(section string) {
	for _, c := range o.commandsIn(section) {
		switch last := len(c.words) - 1; {
		case c.words[0] != "observerctl":
			out, err := o.Cluster.Node(4).RunTool(o.Context(), o.toolClass(c.words[0]), c.words[1:]...)
			require.NoError(o, err, "%s\n%s", c.words, out)
			require.NotRegexp(o, `Error|Exception`, out) // some tools exit with 0 after an error
		case c.words[last] == "&":
			// The default cooldown would only make the test wait five minutes for the demotion.
			o.watch = framework.StartDaemon(o, o.observerctl,
				slices.Concat(c.words[1:last], []string{"--listen", "127.0.0.1:0", "--cooldown", "45s"})...)
		default:
			code, _ := o.run(c.words[1:]...)
			require.Equal(o, c.code, code)
		}
	}
}

// run runs observerctl, and answers its question with yes.
func (o *operator) run(args ...string) (code int, output string) {
	began := time.Now()
	cmd := exec.CommandContext(o.Context(), o.observerctl, args...)
	cmd.Stdin = strings.NewReader("yes\n")
	out, _ := cmd.CombinedOutput() // the caller checks the exit code
	o.Logf("$ observerctl %s (%.1f s)\n%s", strings.Join(args, " "), time.Since(began).Seconds(), out)
	return cmd.ProcessState.ExitCode(), string(out)
}

func (o *operator) toolClass(script string) string {
	if script == "kafka-consumer-groups.sh" && o.version == framework.MinimalZooKeeperModeVersion {
		return "kafka.admin.ConsumerGroupCommand"
	}
	return map[string]string{
		"kafka-configs.sh":         "kafka.admin.ConfigCommand",
		"kafka-leader-election.sh": "org.apache.kafka.tools.LeaderElectionCommand",
		"kafka-consumer-groups.sh": "org.apache.kafka.tools.consumer.group.ConsumerGroupCommand",
	}[script]
}
