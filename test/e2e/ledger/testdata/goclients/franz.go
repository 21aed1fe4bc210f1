package main

import (
	"context"
	"log"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// franzClient shortens the dial timeout of 10 s. Behind a silent link, franz-go waits for it many times in a row before
// it asks a surviving broker for metadata.
func (a application) franzClient(options ...kgo.Opt) (*kgo.Client, error) {
	return kgo.NewClient(append(options, kgo.SeedBrokers(a.brokers...), kgo.DialTimeout(2*time.Second))...)
}

func (a application) franzTransfer() error {
	ctx := context.Background()
	client, err := a.franzClient(kgo.TransactionalID(a.name))
	if err != nil {
		return err
	}
	defer client.Close()
	for {
		value := a.newValue()
		if err := client.BeginTransaction(); err != nil {
			return err
		}
		for _, topic := range transferTopics {
			if err := client.ProduceSync(ctx, &kgo.Record{Topic: topic, Value: []byte(value)}).FirstErr(); err != nil {
				return err
			}
		}
		a.passGate(value)
		if err := client.EndTransaction(ctx, kgo.TryCommit); err != nil {
			return err
		}
		a.log("committed", value)
		time.Sleep(transferPause)
	}
}

func (a application) franzConsume() error {
	client, err := a.franzClient(kgo.ConsumerGroup(a.name), kgo.ConsumeTopics(allTopics...),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	if err != nil {
		return err
	}
	defer client.Close()
	for {
		fetches := client.PollFetches(context.Background())
		// The client recovers from these errors by itself.
		fetches.EachError(func(topic string, _ int32, err error) { log.Println(a.name, topic, err) })
		fetches.EachRecord(func(r *kgo.Record) { a.log("consumed", r.Topic, r.Offset, string(r.Value)) })
	}
}
