// This file lets scenarios run observerctl.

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

// commandMark is the name of the history mark that records the exit code and the arguments of an observerctl command.
const commandMark = "command"

// RanObserverctl reports whether a run has used observerctl.
func RanObserverctl(h history.History) bool {
	_, found := h.Mark(commandMark)
	return found
}

func (l *Lab) addrsOf(brokers []int32) []string {
	return lo.Map(brokers, func(id int32, _ int) string { return l.Cluster.Node(id).Addr() })
}

// tryCommand runs observerctl against the live brokers. If the exit code is not want, it returns an error that includes
// the output.
func (l *Lab) tryCommand(want int, args ...string) error {
	addrs := l.addrsOf(l.Cluster.LiveBrokers())
	all := slices.Concat(args, []string{"--bootstrap-server", strings.Join(addrs, ",")})
	if slices.Contains([]string{"elect", "failover", "salvage"}, args[0]) && !slices.Contains(args, "copy") {
		all = append(all, "--export-dir", l.exportDir())
	}
	result := clitest.RunContext(l.ctx, all...)
	line := strings.ReplaceAll(strings.Join(args, " "), l.Cluster.Dir, ".") // keep local paths out of the history
	l.Log.Info("command", "args", line, "exit", result.Code)
	l.Log.Debug("command", "stdout", result.Stdout, "stderr", result.Stderr)
	l.Rec.Mark(commandMark, int64(result.Code), line)
	if result.Code != want {
		return fmt.Errorf("'observerctl %s' exited with %d, not %d:\n%s", line, result.Code, want, result.Output())
	}
	return nil
}

// changeRoles runs a command that changes the observer list to observers. The history records an empty list while the
// command runs, so that the checks allow any broker to join an ISR.
func (l *Lab) changeRoles(observers []int32, args ...string) {
	l.must(l.Cluster.AwaitConvergence(l.ctx))
	began := l.Rec.Now()
	l.Rec.Record(history.Event{Config: &history.Config{Observers: []int32{}, Promote: l.Plan.Promote, Began: began}})
	l.must(l.tryCommand(exit.Done, append(args, "--yes")...))
	l.must(l.Cluster.AwaitConvergence(l.ctx)) // so that later samples show the new ISRs
	l.Rec.Record(history.Event{Config: &history.Config{Observers: observers, Promote: l.Plan.Promote, Began: began}})
}

// ElectObserver makes the observer the leader after all other brokers have stopped. Call FinishElection after they
// have been started again.
func (l *Lab) ElectObserver() {
	if l.Plan.isMinimal() {
		l.electObserverManually()
		return
	}

	l.changeRoles(l.Plan.Observers, "elect", "--fenced")
	l.AwaitLeader(Observer)
}

// FinishElection takes the steps that follow ElectObserver, and waits until the observer has left the ISRs.
func (l *Lab) FinishElection() {
	if l.Plan.isMinimal() {
		l.restoreObserversManually()
		return
	}

	l.AwaitISRWithout(Observer)
	l.Salvage()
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

// Salvage waits until all brokers have caught up, runs 'observerctl salvage', and waits until the cluster is healthy.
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
