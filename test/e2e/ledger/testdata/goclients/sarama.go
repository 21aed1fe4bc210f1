package main

import (
	"context"
	"time"

	"github.com/IBM/sarama"
)

// saramaConfig shortens two timeouts of 30 s. Behind a silent link, sarama waits for them several times in a row.
func saramaConfig() *sarama.Config {
	config := sarama.NewConfig()
	config.Net.DialTimeout = 5 * time.Second
	config.Net.ReadTimeout = 15 * time.Second
	return config
}

func (a application) saramaTransfer() error {
	config := saramaConfig()
	config.Producer.Transaction.ID = a.name
	// Sarama requires these settings for a synchronous, transactional producer.
	config.Producer.Idempotent = true
	config.Producer.RequiredAcks = sarama.WaitForAll
	config.Producer.Return.Successes = true
	config.Net.MaxOpenRequests = 1
	producer, err := sarama.NewSyncProducer(a.brokers, config)
	if err != nil {
		return err
	}
	defer producer.Close()
	for {
		value := a.newValue()
		if err := producer.BeginTxn(); err != nil {
			return err
		}
		for _, topic := range transferTopics {
			message := &sarama.ProducerMessage{Topic: topic, Value: sarama.StringEncoder(value)}
			if _, _, err := producer.SendMessage(message); err != nil {
				return err
			}
		}
		a.passGate(value)
		if err := producer.CommitTxn(); err != nil {
			return err
		}
		a.log("committed", value)
		time.Sleep(transferPause)
	}
}

func (a application) saramaConsume() error {
	config := saramaConfig()
	config.Consumer.IsolationLevel = sarama.ReadCommitted
	group, err := sarama.NewConsumerGroup(a.brokers, a.name, config)
	if err != nil {
		return err
	}
	defer group.Close()
	for {
		if err := group.Consume(context.Background(), allTopics, handler{a}); err != nil {
			return err
		}
	}
}

type handler struct{ application }

func (handler) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (handler) Cleanup(sarama.ConsumerGroupSession) error { return nil }

func (h handler) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for m := range claim.Messages() {
		h.log("consumed", m.Topic, m.Offset, string(m.Value))
		session.MarkMessage(m, "")
	}
	return nil
}
