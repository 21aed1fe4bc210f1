package advice

// TieredRemedy is what a tiered topic needs after a failover. A broker that has consumed a lost part of
// __remote_log_metadata ignores new records at those offsets until it restarts (ConsumerTask.shouldProcess).
const TieredRemedy = "restart the brokers that kept running, one at a time, and then read the topic from its start " +
	"to check that no remote segment is missing"

// TieredRisk warns that observers cannot fully protect tiered topics, given as a formatted list.
func TieredRisk(topics string) string {
	return "A failover that loses records is not safe for tiered topics: " + topics + ". " +
		"Remote segments can become unreadable. After such a failover, " + TieredRemedy + "."
}
