package experiment

import (
	"bytes"
	"cmp"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"sort"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"observer-patch/internal/cluster/kafka/recordbatch"
	"observer-patch/internal/localkafka"
)

// lagMeter measures replication lag as the time between a record's appearance in the leader's segment file and in the
// copy's segment file. Each record must begin with a distinct number; see [numbered].
type lagMeter struct {
	leaders, copies []*logTail
	ended           time.Time
}

// lagGrace is the final part of a measurement. Records written during it are ignored, because their copies may not
// arrive in time.
const lagGrace = time.Second

func (m *lagMeter) add(leader, follower *localkafka.Node, topic string, partition int) {
	m.leaders = append(m.leaders, tail(leader, topic, partition))
	m.copies = append(m.copies, tail(follower, topic, partition))
}

// watch polls the files every millisecond, for a time that must exceed lagGrace.
func (m *lagMeter) watch(d time.Duration) {
	// Poll the copies first. Otherwise, a record could count as new on the leader, but as already present on the copy.
	tails := slices.Concat(m.copies, m.leaders)
	began := time.Now()
	for tick := time.Tick(time.Millisecond); time.Since(began) < d; <-tick {
		for _, t := range tails {
			t.poll()
		}
	}
	m.ended = time.Now()
}

// lags returns the lags in milliseconds, in ascending order. For a record that has not arrived, it uses the time so
// far.
func (m *lagMeter) lags() (lags []float64) {
	for i, leader := range m.leaders {
		copied := m.copies[i].arrivals()
		for number, appended := range leader.arrivals() {
			if m.ended.Sub(appended) >= lagGrace {
				lag := cmp.Or(copied[number], m.ended).Sub(appended)
				lags = append(lags, math.Round(lag.Seconds()*1e4)/10)
			}
		}
	}

	slices.Sort(lags)
	return lags
}

// numbered returns a record that begins with n, and does not compress.
func numbered(topic string, n int64) *kgo.Record {
	value := make([]byte, recordBytes)
	_, _ = rand.Read(value) // it never fails
	binary.BigEndian.PutUint64(value, uint64(n))
	return &kgo.Record{Topic: topic, Value: value}
}

// logTail records when a log with a single segment grows.
type logTail struct {
	path string
	// sizes[i] is the size of the file at times[i]. sizes[0] is its size at the first poll.
	sizes []int64
	times []time.Time
}

func tail(broker *localkafka.Node, topic string, partition int) *logTail {
	dir := must(broker.PartitionDir(topic, int32(partition)))
	paths := must(filepath.Glob(filepath.Join(dir, "*.log")))
	if len(paths) != 1 {
		check(fmt.Errorf("%s has %d segments, not one", dir, len(paths)))
	}
	return &logTail{path: paths[0]}
}

func (t *logTail) poll() {
	if size := must(os.Stat(t.path)).Size(); len(t.sizes) == 0 || size > t.sizes[len(t.sizes)-1] {
		t.sizes = append(t.sizes, size)
		t.times = append(t.times, time.Now())
	}
}

// arrivals returns when each number was first seen, unless that was at the first poll.
func (t *logTail) arrivals() map[int64]time.Time {
	times := map[int64]time.Time{}
	for n, end := range readNumbers(must(os.ReadFile(t.path))) {
		if i := sort.Search(len(t.sizes), func(i int) bool { return t.sizes[i] >= end }); i > 0 && i < len(t.sizes) {
			times[n] = t.times[i]
		}
	}
	return times
}

// readNumbers returns, for each number in a log, the position at which its batch ends.
func readNumbers(log []byte) map[int64]int64 {
	ends := map[int64]int64{}
	reader := recordbatch.NewReader(bytes.NewReader(log))
	for end := int64(0); end < int64(len(log)); {
		b, err := reader.Next()
		if errors.Is(err, recordbatch.ErrIncomplete) { // it is being written
			break
		}
		check(err)
		end += int64(len(b.Raw))

		for _, r := range must(b.Records()) {
			ends[int64(binary.BigEndian.Uint64(r.Value))] = end
		}
	}
	return ends
}

// cpuTimes maps the /proc directory of each thread to its CPU time.
type cpuTimes map[string]time.Duration

// threadTimes returns the CPU times of the threads of every JVM whose command line mentions a file below one of dirs.
// It omits the JIT compiler threads.
func threadTimes(dirs ...string) cpuTimes {
	times := cpuTimes{}
	read := func(dir, name string) string {
		text, _ := os.ReadFile(filepath.Join(dir, name)) // processes and threads may end at any time
		return string(text)
	}
	for _, process := range must(filepath.Glob("/proc/[0-9]*")) {
		line := read(process, "cmdline")
		if !slices.ContainsFunc(dirs, func(dir string) bool { return strings.Contains(line, dir+"/") }) {
			continue
		}
		for _, thread := range must(filepath.Glob(process + "/task/*")) {
			var running time.Duration
			_, err := fmt.Sscan(read(thread, "schedstat"), &running)
			if err == nil && !strings.Contains(read(thread, "comm"), "Compiler") {
				times[thread] = running
			}
		}
	}
	return times
}

func (now cpuTimes) since(before cpuTimes) (used time.Duration) {
	for thread, running := range now {
		used += running - before[thread]
	}
	return used
}
