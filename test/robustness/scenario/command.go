package scenario

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/samber/lo"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/localkafka"
	"observer-patch/test/framework/clitest"
	"observer-patch/test/framework/history"
)

// commandMark has the exit code and the arguments of a run of observer-patch.
const commandMark = "command"

func (l *Lab) addrsOf(brokers []int32) []string {
	return lo.Map(brokers, func(id int32, _ int) string { return l.Cluster.Node(id).Addr() })
}

// tryCommand runs observerctl against the live brokers. Unless it exits with want, the error has its output.
func (l *Lab) tryCommand(want int, args ...string) error {
	addrs := l.addrsOf(l.Cluster.LiveBrokers())
	all := slices.Concat(args, []string{"--bootstrap-server", strings.Join(addrs, ",")})
	if slices.Contains([]string{"failover", "salvage"}, args[0]) && !slices.Contains(args, "copy") {
		all = append(all, "--export-dir", l.exportDir())
	}
	result := clitest.RunContext(l.ctx, all...)
	line := strings.ReplaceAll(strings.Join(args, " "), l.Cluster.Dir, ".") // the stored history names no local path
	l.Log.Info("command", "args", line, "exit", result.Code)
	l.Log.Debug("command", "stdout", result.Stdout, "stderr", result.Stderr)
	l.Rec.Mark(commandMark, int64(result.Code), line)
	if result.Code != want {
		return fmt.Errorf("'observerctl %s' exited with %d, not %d:\n%s", line, result.Code, want, result.Output())
	}
	return nil
}

// changeRoles runs a command that leaves the given observers listed. Until it ends, any broker may join an ISR.
func (l *Lab) changeRoles(observers []int32, args ...string) {
	l.must(l.Cluster.AwaitConvergence(l.ctx))
	began := l.Rec.Now()
	l.Rec.Record(history.Event{Config: &history.Config{Observers: []int32{}, Promote: l.Plan.Promote, Began: began}})
	l.must(l.tryCommand(exit.Done, append(args, "--yes")...))
	l.must(l.Cluster.AwaitConvergence(l.ctx)) // no later sample has the ISRs from before the command
	l.Rec.Record(history.Event{Config: &history.Config{Observers: observers, Promote: l.Plan.Promote, Began: began}})
}

// ElectObserver runs an election after all other brokers have stopped. The observer leads, and stays listed.
func (l *Lab) ElectObserver() {
	if l.Plan.isMinimal() {
		l.electObserverByHand()
		return
	}

	l.changeRoles(l.Plan.Observers, "failover", "--elect-only", "--fenced")
	l.AwaitLeader(Observer)
}

// Failover makes the given brokers the active site after all others have stopped.
func (l *Lab) Failover(site ...int32) { l.moveTo(site, "failover", "--fenced") }

// Switchover makes the given brokers the active site while the others are running.
func (l *Lab) Switchover(site ...int32) { l.moveTo(site, "switchover", "--all") }

func (l *Lab) moveTo(site []int32, args ...string) {
	racks := lo.Map(site, func(id int32, _ int) string { return localkafka.Rack(id) })
	others := lo.Without(l.Cluster.BrokerIDs(), site...)
	l.changeRoles(others, append(args, "--to", strings.Join(racks, ","))...)
	l.AwaitISRWithout(others...)
}

func (l *Lab) exportDir() string { return filepath.Join(l.Cluster.Dir, "export") }

// Salvage finishes the open recovery once all brokers are back, and waits until status finds nothing wrong.
func (l *Lab) Salvage() {
	l.must(l.Cluster.AwaitConvergence(l.ctx))
	for _, id := range l.Cluster.BrokerIDs() {
		l.AwaitCaughtUp(id)
	}
	l.must(l.tryCommand(exit.Failed, "status"))
	l.must(l.tryCommand(exit.Done, "salvage", "--yes"))
	l.AwaitHealthy()
}

// AwaitHealthy waits until status exits with 0. The brokers take a moment to follow a change of roles.
func (l *Lab) AwaitHealthy() {
	l.must(l.Cluster.Await(l.ctx, waitTimeout, "status finds nothing wrong", func(context.Context) error {
		return l.tryCommand(exit.Done, "status")
	}))
}
