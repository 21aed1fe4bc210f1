package ledger

import (
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/gofrs/flock"
	"github.com/samber/lo"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/test/framework"
	"observer-patch/test/framework/tier"
)

// resumeTimeout is how long an application may take to work again.
const resumeTimeout = 2 * time.Minute

func testdata(t testing.TB, name string) string {
	return framework.RepositoryPath(t, "test/e2e/ledger/testdata/"+name)
}

// installPython returns the interpreter of a virtual environment with the Python clients, which is kept in bin/test.
func installPython(t *testing.T) string {
	requirements := testdata(t, "requirements.txt")
	content, err := os.ReadFile(requirements)
	require.NoError(t, err)
	dir := framework.RepositoryPath(t, fmt.Sprintf("bin/test/ledger/python-%.6x", sha256.Sum256(content)))
	require.NoError(t, os.MkdirAll(dir, 0o755))
	lock := flock.New(dir + ".lock")
	require.NoError(t, lock.Lock())
	defer lock.Close()

	python, complete := filepath.Join(dir, "bin", "python"), filepath.Join(dir, "complete")
	if _, err := os.Stat(complete); err != nil {
		framework.Exec(t, tier.Program(t, "python3"), "-m", "venv", "--clear", dir)
		framework.Exec(t, python, "-m", "pip", "install", "--quiet", "--requirement", requirements)
		require.NoError(t, os.WriteFile(complete, nil, 0o600))
	}
	return python
}

func (l *ledger) startApplications() {
	l.step("the applications start")
	l.File("history", "")
	l.startJava(l.withClient("java", "java848", "java1071"))

	binary := framework.RepositoryPath(l, "bin/test/ledger/goclients")
	framework.Exec(l, "go", "build", "-C", testdata(l, "goclients"), "-buildvcs=false", "-o", binary)
	l.startProgram("go.log", l.withClient("sarama", "franz"), binary)

	l.startPython(l.withClient("librdkafka", "aiokafka").withoutRole(replaced))
	l.doomed = l.startPython(l.withRole(replaced))
}

func (l *ledger) startJava(apps applications) (kill func()) {
	args := append([]string{testdata(l, "Clients.java")}, l.arguments(apps)...)
	log := filepath.Join(l.Cluster.Dir, apps[0].name+".log")
	kill, err := l.Cluster.StartClient(log, framework.ApplicationJars(l), args...)
	require.NoError(l, err)
	kill = sync.OnceFunc(kill)
	l.Cleanup(kill)
	return kill
}

func (l *ledger) startPython(apps applications) *framework.Daemon {
	return l.startProgram("python.log", apps, l.python, testdata(l, "clients.py"))
}

// startProgram appends the program's output to a file in the cluster's directory, which is kept if the test fails.
func (l *ledger) startProgram(log string, apps applications, command ...string) *framework.Daemon {
	redirect := []string{"-c", `exec "$@" >>"$0" 2>&1`, filepath.Join(l.Cluster.Dir, log)}
	return framework.StartDaemon(l, "sh", slices.Concat(redirect, command, l.arguments(apps))...)
}

func (l *ledger) arguments(apps applications) []string {
	args := []string{l.Bootstrap(), l.Cluster.Dir}
	for _, a := range apps {
		args = append(args, a.client, a.role, a.name)
		if a.role == shared {
			args = append(args, a.client, a.role, a.name)
		}
	}
	return args
}

// startFastProducers returns when each has committed more transactions than fit into one second.
func (l *ledger) startFastProducers() (stop func()) {
	since := time.Now()
	l.File("fast", "")
	l.Await("the fast producers commit", func(t *assert.CollectT) {
		h := l.history(t)
		for _, a := range l.withRole(every10ms, every100ms) {
			isNew := func(e event) bool { return e.kind == committed && e.at.After(since) }
			require.Greater(t, lo.CountBy(h[a.name], isNew), 25, a.name)
		}
	})
	return func() { require.NoError(l, os.Remove(filepath.Join(l.Cluster.Dir, "fast"))) }
}

// closeGates returns when each application is waiting at its gate.
func (l *ledger) closeGates(apps applications) {
	for _, a := range apps {
		l.File(a.name+".gate", "")
	}
	l.Await("the applications wait at their gates", func(t *assert.CollectT) {
		h := l.history(t)
		for _, a := range apps {
			require.Equal(t, waiting, lastOf(t, h[a.name]).kind, a.name)
		}
	})
}

func (l *ledger) openGates(apps applications) {
	for _, a := range apps {
		assert.NoError(l, os.Remove(filepath.Join(l.Cluster.Dir, a.name+".gate")))
	}
}

// awaitWorking waits until each producer has written a new record, and each consumer has read one from every topic. If
// they do not, the test fails but continues, so that it also reports the violations.
func (l *ledger) awaitWorking(apps applications) {
	l.Helper()
	since := time.Now()
	assert.EventuallyWithT(l, func(t *assert.CollectT) {
		e := evidence{history: l.history(t), final: l.westLogs(t)}
		var stuck []string
		for _, a := range apps {
			topics := map[string]bool{}
			for _, ev := range e.eventsOf(a) {
				if ev.isProgress() && ev.value.created().After(since) {
					topics[ev.topic] = true
				}
			}
			if len(topics) < max(1, len(a.topics())) {
				stuck = append(stuck, a.name)
			}
		}
		require.Empty(t, stuck)
	}, resumeTimeout, 500*time.Millisecond, "the applications work")
}
