package operate_test

// racks describes four brokers in racks a to d, in the format of kafkatest.Snapshot. Broker 4 is an observer.
const racks = "broker 1 a\nbroker 2 b\nbroker 3 c\nbroker 4 d observer\n"
