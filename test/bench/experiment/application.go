package experiment

import (
	_ "embed" // for Application.java
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/samber/lo"

	"observer-patch/test/evidence"
)

//go:embed Application.java
var applicationSource string

// application controls a Java producer and consumer. Application.java documents the settings.
type application struct {
	settings map[string]string
	// path is the path of the application's files, without the extension.
	path string
	stop func()

	// printed caches the events in the first parsedBytes of the log, because parsing it for each poll would occupy a core.
	printed     map[eventKind][]event
	parsedBytes int64
}

// eventKind is the first word of a line that an application prints.
type eventKind string

const (
	acknowledged eventKind = "ack"
	received     eventKind = "read"
	crashed      eventKind = "crash"
)

// event says that a record was acknowledged or received. Times are Unix milliseconds.
type event struct {
	partition int
	number    int64
	sentAt    int64
	at        int64
}

// startApplication starts an application in the same site as broker beside of c.source.
func (c *linkedSites) startApplication(name string, beside int32, settings map[string]string) *application {
	a := &application{
		path:    filepath.Join(c.source.Dir, name),
		printed: map[eventKind][]event{},
		settings: map[string]string{
			"partitions":   fmt.Sprint(partitions),
			"record.bytes": fmt.Sprint(recordBytes),
		},
	}
	a.configure(settings)

	source := c.writeFile(name+".java", applicationSource)
	a.stop = c.startJava(beside, a.path+".log", source, a.path+".properties")
	return a
}

func prefixed(prefix string, settings map[string]string) map[string]string {
	renamed := map[string]string{}
	for name, value := range settings {
		renamed[prefix+name] = value
	}
	return renamed
}

// configure changes some settings, which makes the application recreate its clients.
func (a *application) configure(changes map[string]string) {
	maps.Copy(a.settings, changes)
	check(evidence.WriteFile(a.path+".properties", []byte(strings.Join(properties(a.settings), "\n"))))
}

// events returns what the application has printed so far, in order.
func (a *application) events(kind eventKind) []event {
	log := must(os.Open(a.path + ".log"))
	defer log.Close()
	must(log.Seek(a.parsedBytes, io.SeekStart))

	for line := range strings.Lines(string(must(io.ReadAll(log)))) {
		if !strings.HasSuffix(line, "\n") {
			break // the application is still writing it
		}
		a.parsedBytes += int64(len(line))
		a.parse(line)
	}
	return a.printed[kind]
}

// parse adds the event in a line to a.printed. It ignores the log messages of Kafka's clients.
func (a *application) parse(line string) {
	word, fields, _ := strings.Cut(line, " ")
	kind := eventKind(word)
	if kind == crashed {
		check(fmt.Errorf("%s has crashed: %s", filepath.Base(a.path), fields))
	}
	if kind != acknowledged && kind != received {
		return
	}

	var e event
	must(fmt.Sscan(fields, &e.partition, &e.number, &e.sentAt, &e.at))
	a.printed[kind] = append(a.printed[kind], e)
}

func (a *application) numbers(kind eventKind) []int64 {
	return lo.Map(a.events(kind), func(e event, _ int) int64 { return e.number })
}

// timeUntilAllPartitions returns how long it took until all n partitions had an event for a record sent after start. It
// returns false if some partition has no such event yet.
func timeUntilAllPartitions(events []event, n int, start time.Time) (time.Duration, bool) {
	seen := map[int]bool{}
	for _, e := range events {
		if e.sentAt > start.UnixMilli() {
			seen[e.partition] = true
		}
		if len(seen) == n {
			return time.UnixMilli(e.at).Sub(start), true
		}
	}
	return 0, false
}

// awaitAllPartitions waits for the result of [timeUntilAllPartitions].
func (c *linkedSites) awaitAllPartitions(a *application, kind eventKind, start time.Time) (took time.Duration) {
	what := fmt.Sprintf("%s prints %q for every partition", filepath.Base(a.path), kind)
	c.await(c.source, what, func() (done bool) {
		took, done = timeUntilAllPartitions(a.events(kind), partitions, start)
		return done
	})
	return took
}
