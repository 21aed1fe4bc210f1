package experiment

import (
	"fmt"
	"path/filepath"
	"time"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/errkind"
	"observer-patch/test/framework/clitest"
	"observer-patch/test/framework/link"
	"observer-patch/test/framework/localtest"
)

// linkedSites is a two-site cluster and its clients. The network link between the sites, east and west, can be slowed
// down or cut.
type linkedSites struct {
	*session
	// source is the cluster. It consists of the brokers in east, and of one broker and the controller in west.
	source *localtest.Cluster
	// stopClients holds the functions that stop the client JVMs.
	stopClients []func()
}

// linkedSpec returns the nodes of [linkedSites].
func linkedSpec() localtest.Spec {
	return localtest.Spec{
		Brokers:     3,
		Controllers: 1,
		Network:     link.To(east...),
		Racks:       map[int32]string{1: "east", 2: "east", remoteObserver: "west"},
	}
}

// observingFromWest returns the cluster defaults that make the broker in west an observer, under the profile's lease.
func observingFromWest(p profile) []string {
	return []string{"observer.racks=west", fmt.Sprint("observer.lease.ms=", p.lease.Milliseconds())}
}

// cutEastOff drops all packets, kills the given brokers, and waits until the controller has fenced east. It returns
// the time of the cut.
func (c *linkedSites) cutEastOff(crashing ...int32) time.Time {
	check(link.Of(c.source).SetCut(link.CutAll))
	cutAt := time.Now()
	for _, id := range crashing {
		check(c.source.Node(id).Kill())
	}
	check(c.source.AwaitConvergence(c.ctx))
	return cutAt
}

func (c *linkedSites) startJava(beside int32, log string, args ...string) (stop func()) {
	stop = must(c.source.StartClientBeside(beside, log, c.env.ToolClasspath, append([]string{"-Xmx512m"}, args...)...))
	c.stopClients = append(c.stopClients, stop)
	return stop
}

func (c *linkedSites) killClients() {
	for _, stop := range c.stopClients {
		stop()
	}
}

func (c *linkedSites) exportDir() string { return filepath.Join(c.source.Dir, "export") }

// command runs observerctl in west. If the command fails, the error includes its output.
func (c *linkedSites) command(args ...string) error {
	args = append(args, "--yes", "--bootstrap-server", c.source.Node(remoteObserver).Addr())
	began := time.Now()
	result := clitest.RunContext(c.ctx, args...)
	c.env.Log.Info("command", "name", args[0], "exit", result.Code, "took", time.Since(began))
	c.env.Log.Debug("output", "stdout", result.Stdout, "stderr", result.Stderr)
	switch result.Code {
	case exit.Done:
		return nil
	case exit.Refused:
		return errkind.Refused.Errorf("%s was refused:\n%s", args[0], result.Output())
	}
	return fmt.Errorf("%s exited with %d:\n%s", args[0], result.Code, result.Output())
}
