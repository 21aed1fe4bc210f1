package kafkatest

import (
	"time"

	"observer-patch/internal/cluster/kafka"
)

// Patient holds very long timeouts for tests that use the real clock and expect every broker to respond. With the
// default timeouts, a busy machine can make a healthy broker appear unresponsive.
var Patient = kafka.Timeouts{Request: 5 * time.Minute, Controller: 5 * time.Minute, Straggler: 5 * time.Minute}
