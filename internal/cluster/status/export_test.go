package status

// A Row describes a check as the reference page does.
type Row struct {
	ID       ID
	Severity Severity
	Blocks   string
}

// Rows returns all checks, including those for restarts.
func Rows(e Extension) (rows []Row) {
	blocks := map[restarts]string{
		noRestart: "no", otherRestarts: "other nodes", brokerRestarts: "brokers", allRestarts: "yes",
	}
	for s := range stage(len(checks)) {
		for _, c := range e.checksOf(s) {
			rows = append(rows, Row{c.ID, c.Severity, blocks[c.blocks]})
		}
	}
	for _, c := range restartChecks {
		blocked := allRestarts
		if c.severity == Risk {
			blocked = noRestart
		}
		rows = append(rows, Row{c.id, c.severity, blocks[blocked]})
	}
	return rows
}
