package drill

import (
	"fmt"

	"github.com/samber/lo"
)

// Check is a kind of check. Most apply only if a command has made the matching promise, so a run must also show that
// each has fired: otherwise a promise that is no longer made, or no longer recognized, would go unnoticed.
type Check string

// The checks.
const (
	CheckSurvivors       Check = "records: all survivors are kept"
	CheckExportedOnly    Check = "records: some are only in an export"
	CheckHealthy         Check = "exit 0: observers replicate"
	CheckSavedOnly       Check = "records: some are only in a saved file"
	CheckReturned        Check = "exit 0: lost records are readable again, or exported"
	CheckLeadershipStays Check = "exit 0: leadership stays at the new site"
	CheckOneLeader       Check = "applications: one leader acknowledges"
	CheckLease           Check = "applications: the lease stops a site that is running"
	CheckGroups          Check = "applications: no group skips a record"
	CheckTransactions    Check = "applications: no transaction hangs or leaks"
	CheckFailover        Check = "forecast: a failover restores writes"
	CheckForeignThrottle Check = "foreign throttles are kept"
	CheckWritable        Check = "forecast: N partitions accept writes"
	CheckWritesResume    Check = "forecast: writes resume on N partitions"
	CheckLeadersReturn   Check = "forecast: brings back N partitions"
	CheckLossless        Check = "forecast: no data loss"
	CheckIntactDisks     Check = "forecast: intact disks lose nothing"
	CheckElection        Check = "forecast: an election loses nothing"
	CheckRackLoss        Check = "forecast: writes survive a lost rack"
	CheckCounts          Check = "export: the report's numbers equal what show prints"
	CheckShown           Check = "export: each lost record is printed once"
	CheckCopied          Check = "export: a copy appends exactly the committed records"
	CheckReplicas        Check = "exit 0: all replicas have the same records"
	CheckRecreated       Check = "applications: a new topic gets no commit of its predecessor"
	CheckFailedExport    Check = "a failed export fails its command"
	CheckUnfinished      Check = "an unfinished failover comes first"
	CheckSwitchover      Check = "exit 0: a killed switchover is not half done"
	CheckResumption      Check = "applications: an external reader goes back far enough"
)

var allChecks = []Check{
	CheckSurvivors, CheckExportedOnly, CheckHealthy, CheckForeignThrottle, CheckWritable, CheckWritesResume,
	CheckLeadersReturn, CheckLossless, CheckIntactDisks, CheckElection, CheckRackLoss, CheckSavedOnly, CheckReturned,
	CheckLeadershipStays, CheckOneLeader, CheckLease, CheckGroups, CheckTransactions, CheckFailover, CheckCounts,
	CheckShown, CheckCopied, CheckReplicas, CheckRecreated, CheckFailedExport, CheckUnfinished, CheckSwitchover,
	CheckResumption,
}

// FullRun is the number of drills from which on a run must fire every check.
const FullRun = 300

// divergenceSeed is a seed with a foreign throttle, in which all full replicas return with empty disks.
// The observer's records must return, whatever the timing.
const divergenceSeed = 1

// RequiredChecks returns the checks that must fire in a run of count consecutive seeds. Below [FullRun], these are only
// the ones that do not depend on the operator's choices, which on real brokers vary with the timing.
func RequiredChecks(firstSeed, count uint64) []Check {
	if count >= FullRun {
		return allChecks
	}
	required := []Check{CheckSurvivors, CheckHealthy} // every drill ends with them
	if firstSeed <= divergenceSeed && divergenceSeed < firstSeed+count {
		required = append(required, CheckForeignThrottle, CheckReturned)
	}
	return required
}

// Verify returns an error that names those of the required checks that never fired.
func (s Summary) Verify(required []Check) error {
	unfired := lo.Filter(required, func(c Check, _ int) bool { return s[c.event()] == 0 })
	if len(unfired) > 0 {
		return fmt.Errorf("these checks never fired: %q", unfired)
	}
	return nil
}

func (c Check) event() Event { return Event{Kind: "check", Name: string(c)} }

// fire notes that a check is made.
func (d *drill) fire(c Check) { d.events = append(d.events, c.event()) }
