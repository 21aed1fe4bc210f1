package demo

import (
	"context"
	"encoding/json"
	"io"
	"time"

	"golang.org/x/sync/errgroup"
)

// Sample is the state of the demo's partition at one moment.
type Sample struct {
	// ElapsedMs is the time since the demo began.
	ElapsedMs int64 `json:"elapsed_ms"`
	// Leader is -1 if there is none.
	Leader   int32   `json:"leader"`
	Replicas []int32 `json:"replicas"`
	ISR      []int32 `json:"isr"`
	// Running lists the brokers whose processes exist.
	Running []int32 `json:"running"`
	// Acknowledged counts the records that the producer has written so far with acks=all.
	Acknowledged int64 `json:"acknowledged"`
}

// sample reads the partition's state from the observer, because the demo never kills that broker.
func (d *demo) sample(ctx context.Context) (Sample, error) {
	partitions, err := d.cluster.Partitions(ctx, observer, topic)
	if err != nil {
		return Sample{}, err
	}
	return Sample{
		ElapsedMs:    time.Since(d.began).Milliseconds(),
		Leader:       partitions[0].Leader,
		Replicas:     partitions[0].Replicas,
		ISR:          partitions[0].ISR,
		Running:      d.cluster.LiveBrokers(),
		Acknowledged: d.producer.Acknowledged(),
	}, nil
}

// record writes samples to events until stop is called. stop returns the first write error.
func (d *demo) record(ctx context.Context, events io.Writer) (stop func() error) {
	ctx, cancel := context.WithCancel(ctx)
	var recorder errgroup.Group
	recorder.Go(func() error {
		out := json.NewEncoder(events)
		for tick := time.Tick(100 * time.Millisecond); ctx.Err() == nil; <-tick {
			s, err := d.sample(ctx)
			if err != nil {
				continue // a slow response leaves a gap in the timeline, but must not end the demo
			}
			if err := out.Encode(s); err != nil {
				return err
			}
		}
		return nil
	})
	return func() error {
		cancel()
		return recorder.Wait()
	}
}
