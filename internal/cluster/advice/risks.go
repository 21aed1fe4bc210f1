package advice

// TieredRemedy tells the operator how to repair a topic with tiered storage after a failover. A failover can lose
// records of __remote_log_metadata, whose offsets are then reused. A broker that had consumed the lost records ignores
// the new records at those offsets until it restarts (see ConsumerTask.shouldProcess in Kafka).
const TieredRemedy = "restart the brokers that kept running, one at a time, and then read the topic from its start " +
	"to check that no remote segment is missing"

// TieredRisk returns the warning that a failover is not safe for tiered topics. topics is a formatted list of names.
func TieredRisk(topics string) string {
	return "A failover that loses records is not safe for tiered topics: " + topics + ". " +
		"Remote segments can become unreadable. After such a failover, " + TieredRemedy + "."
}

// UncleanPromotionRisk returns the warning about promoting an observer of topics that allow unclean leader elections.
func UncleanPromotionRisk(topics string) string {
	return "Unclean leader election is enabled for " + topics +
		": Kafka can elect a promoted observer there, even if it lacks acknowledged records."
}

// LateStartRisk returns the warning about replicas that lack old records which another replica has. Followers discard
// the records below their leader's first offset.
func LateStartRisk(partitions, brokers string) string {
	return "The oldest records of " + partitions + " are missing on " + brokers +
		". All replicas discard them if such a broker leads the partition."
}
