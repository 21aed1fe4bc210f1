package drill

import (
	"context"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/test/fakekafka"
	"observer-patch/test/framework/segment"
)

// Seeds that select a layout, and the topic of the first.
const (
	dedicated = 0
	combined  = layoutSeeds
	orders    = "orders.0"
)

// newHistory returns one partition with four records on brokers 1 to 3 and observer 4. Commands have no effect.
func newHistory(t *testing.T, seed uint64) (*drill, *fakekafka.Cluster) {
	t.Chdir(t.TempDir())
	c := fakekafka.New(Layout(seed))
	c.SetDefault("observer.broker.ids", "4")
	d := newDrill(seed, Model{Cluster: c}, prints("", 0))
	d.active = d.createTopic("orders", 1, fullBrokers, []int32{4})
	d.write(d.active, 4)
	return d, c
}

func prints(output string, code int) Runner {
	return func(context.Context, []string) (string, int) { return output, code }
}

func diverge(c *fakekafka.Cluster) {
	c.Kill(1, 2, 3)
	c.LoseTail(2, 1, 2, 3)
	c.Start(1, 2, 3)
}

func TestRecordsMustBeInALogOrAnExport(t *testing.T) {
	d, c := newHistory(t, dedicated)
	diverge(c)
	require.NoError(t, d.checkRecords())
	tail := c.Records(orders, 0, 4)[2:]
	require.NoError(t, c.Reassign(orders, 0, 1, 2, 3))
	assert.ErrorIs(t, d.checkRecords(), ErrRecordsLost)

	require.NoError(t, os.WriteFile("2.log", segment.Encode(time.Now(), tail[0]), 0o600))
	assert.ErrorIs(t, d.checkRecords(), ErrRecordsLost, "a partial export")
	require.NoError(t, os.WriteFile("3.log", segment.Encode(time.Now(), tail[1]), 0o600))
	assert.NoError(t, d.checkRecords())
	assert.ErrorIs(t, d.checkReplay("."), ErrWrongForecast, "nothing was replayed")
}

func TestFalselyGreenStatusIsRejected(t *testing.T) {
	for name, damage := range map[string]func(*fakekafka.Cluster){
		"stopped fetcher":      func(c *fakekafka.Cluster) { c.Pause(4) },
		"failed log directory": func(c *fakekafka.Cluster) { c.FailLogDir(4, 0) },
		"forgotten promotion":  func(c *fakekafka.Cluster) { c.SetDefault("observer.topic."+orders+".broker.ids", "") },
		"failing writes":       func(c *fakekafka.Cluster) { c.Kill(1, 2) },
		"diverged observer":    diverge,
	} {
		d, c := newHistory(t, dedicated)
		require.NoError(t, d.operate(t.Context()), name)
		damage(c)
		assert.ErrorIs(t, d.operate(t.Context()), ErrFalselyGreen, name)
	}
}

func TestWrongForecastsAreRejected(t *testing.T) {
	loseRecords := func(c *fakekafka.Cluster) {
		c.LoseTail(1, brokers...)
		c.Start(brokers...)
	}
	for forecast, effect := range map[string]func(*fakekafka.Cluster){
		"writes resume on 2 partitions":        func(c *fakekafka.Cluster) { c.Start(brokers...) },
		"brings back orders-0":                 func(c *fakekafka.Cluster) { c.Start(4) },
		"no data loss":                         loseRecords,
		"losing nothing if its disk is intact": loseRecords,
	} {
		d, c := newHistory(t, dedicated)
		c.Kill(brokers...)
		verify := d.expect(step{"start broker 1", forecast})
		effect(c)
		assert.ErrorIs(t, verify(outcome{}), ErrWrongForecast, forecast)
	}

	d, c := newHistory(t, dedicated)
	diverge(c)
	assert.ErrorIs(t, d.checkElection(orders+"-0  1  none with acks=all\n"), ErrWrongForecast)
	c.SetTopicConfig(orders, "min.insync.replicas", "3")
	assert.ErrorIs(t, d.checkZoneLoss(), ErrWrongForecast)
	d.traffic = true
	assert.ErrorIs(t, d.checkAvailability("Availability  1 of 1 partition accepts writes\n"), ErrWrongForecast)
}

func TestBadAdviceIsRejected(t *testing.T) {
	for want, run := range map[string]Runner{
		"does not understand":         prints("Do this:\n  investigate\n", 1),
		"not healthy after":           prints("Do this:\n  observer-patch lag\n", 1),
		"endlessly":                   prints("Do this:\n  observer-patch elect\n", 1),
		"majority of the controllers": prints("Do this:\n  stop brokers 1 and 2\n", 1),
		"command line is invalid":     prints("Do this:\n  observer-patch promote\n", exitUsage),
		"refuses":                     prints("Do this:\n  observer-patch promote 4\n", exitRefused),
	} {
		d, _ := newHistory(t, combined)
		d.run = run
		assert.ErrorContains(t, d.operate(t.Context()), want)
	}

	d, c := newHistory(t, dedicated)
	d.throttle(orders, "*", "1000")
	c.SetTopicConfig(orders, throttledReplicas, "")
	assert.ErrorContains(t, d.operate(t.Context()), "foreign throttle")
}

func TestParseAdvice(t *testing.T) {
	assert.Equal(t, []procedure{
		{{"start brokers 1 and 2", "writes resume"}},
		{{"observer-patch elect", ""}},
		{{"stop broker 1", ""}, {"start broker 1", ""}},
	}, parseAdvice(`FAILING
  Do one of these:
    start brokers 1 and 2     writes resume
    observer-patch elect

  Do not restart broker 3.
A table:
partition  leader
Or:
  stop broker 1
  start broker 1
`))
}
