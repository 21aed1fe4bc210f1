package kafkatest

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"

	"observer-patch/internal/cluster/kafka"
)

// Seeds returns how many seeds a randomized test tries: all of them, or a tenth with -short.
func Seeds(all uint64) uint64 {
	if testing.Short() {
		return all / 10
	}
	return all
}

// RandomSnapshot returns a random valid snapshot with five brokers and up to four partitions. The result depends only
// on the seed.
func RandomSnapshot(t testing.TB, seed uint64) *kafka.Snapshot {
	t.Helper()
	random := rand.New(rand.NewPCG(seed, 0))
	var text strings.Builder
	alive := map[int]bool{}
	for broker := 1; broker <= 5; broker++ {
		fmt.Fprintf(&text, "broker %d %c", broker, 'a'+random.IntN(3))
		alive[broker] = random.IntN(3) > 0
		if !alive[broker] {
			text.WriteString(" dead")
		}
		if random.IntN(3) == 0 {
			text.WriteString(" observer")
		}
		text.WriteString("\n")
	}
	if random.IntN(2) == 0 {
		text.WriteString("auto-promotion\n")
	}
	for id := range 4 {
		text.WriteString(randomPartition(random, id, alive))
	}
	return Snapshot(t, text.String())
}

// randomPartition returns a partition in the text format of [Snapshot], or "" if its ISR would be empty.
func randomPartition(random *rand.Rand, id int, alive map[int]bool) string {
	var replicas, isr, ends, lastDead string
	leader := "none"
	for _, index := range random.Perm(len(alive))[:1+random.IntN(4)] {
		broker := strconv.Itoa(index + 1)
		replicas += broker + ","
		if !alive[index+1] {
			lastDead = broker
			continue
		}
		ends += fmt.Sprintf("%s:%d/%d,", broker, random.IntN(4), random.IntN(3))
		if random.IntN(2) == 0 {
			isr += broker + ","
			leader = broker
		}
	}
	isr = cmp.Or(isr, lastDead) // the last member stays in the ISR when it dies
	if isr == "" {
		return ""
	}
	minISR := 1 + random.IntN(3)
	return fmt.Sprintf("t-%d min=%d leader=%s replicas=%s isr=%s ends=%s\n", id, minISR, leader, replicas, isr, ends)
}
