package drill

import (
	"fmt"

	"github.com/samber/lo"
)

// Check identifies one of the checks that a drill can perform. Most checks run only if observerctl has made a matching
// claim, such as "no data loss". The drills therefore count how often each check runs. Otherwise, a change in
// observerctl's output could disable a check without anyone noticing.
type Check string

// The checks. The prefix "forecast:" marks a check of a prediction that observerctl has printed, and "exit 0:" marks a
// check of what a successful command promises.
const (
	CheckSurvivors       Check = "records: every record that survived the incident is kept"
	CheckExportedOnly    Check = "records: some are only in an export"
	CheckHealthy         Check = "exit 0: observers replicate"
	CheckSavedOnly       Check = "records: some are only in a saved file"
	CheckReturned        Check = "exit 0: lost records are readable again, or exported"
	CheckLeadershipStays Check = "exit 0: leadership stays at the new site"
	CheckOneLeader       Check = "applications: one leader acknowledges"
	CheckLease           Check = "applications: the lease stops a site that is cut off"
	CheckGroups          Check = "applications: no group skips a record"
	CheckTransactions    Check = "applications: no transaction hangs or leaks"
	CheckAtomic          Check = "applications: an open transaction is complete or invisible"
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
	CheckRecreated       Check = "applications: a recreated topic gets no old committed offset"
	CheckFailedExport    Check = "a failed export fails its command"
	CheckUnfinished      Check = "status advises finishing an interrupted failover first"
	CheckFailback        Check = "after the failback, the configuration is as before the incident"
	CheckNotRefused      Check = "a command that is advised for a healthy cluster is not refused"
	CheckEachOnce        Check = "records: after electing diverged observers, each record is in its topic once"
	CheckResumption      Check = "applications: an external reader goes back far enough"
)

var allChecks = []Check{
	CheckSurvivors, CheckExportedOnly, CheckHealthy, CheckForeignThrottle, CheckWritable, CheckWritesResume,
	CheckLeadersReturn, CheckLossless, CheckIntactDisks, CheckElection, CheckRackLoss, CheckSavedOnly, CheckReturned,
	CheckLeadershipStays, CheckOneLeader, CheckLease, CheckGroups, CheckTransactions, CheckFailover, CheckCounts,
	CheckShown, CheckCopied, CheckReplicas, CheckRecreated, CheckFailedExport, CheckUnfinished,
	CheckResumption, CheckAtomic, CheckFailback, CheckNotRefused, CheckEachOnce,
}

// FullRun is the number of drills that is large enough to require that every check runs at least once.
const FullRun = 300

// divergenceSeed is the seed of a drill in which all full replicas restart with empty disks, and accept new records.
const divergenceSeed = 1

// ShortRun is the default number of drills on the real clock. It includes every seed in certainChecks.
const ShortRun = 7

// certainChecks maps a seed to a check that its drill runs regardless of timing.
var certainChecks = map[uint64]Check{
	divergenceSeed: CheckReturned,
	6:              CheckForeignThrottle, // another tool has set a replication throttle
}

// RequiredChecks returns the checks that must run at least once in count drills with consecutive seeds. For fewer than
// [FullRun] drills, it omits the checks that depend on which advice the drill follows, because that varies with the
// timing on real brokers.
func RequiredChecks(firstSeed, count uint64) []Check {
	if count >= FullRun {
		return allChecks
	}
	required := []Check{CheckSurvivors, CheckHealthy} // every drill ends with them
	for seed := firstSeed; seed < firstSeed+count; seed++ {
		if check, found := certainChecks[seed]; found {
			required = append(required, check)
		}
	}
	return required
}

// Verify returns an error that lists the required checks that never ran, or nil if all of them ran.
func (s Summary) Verify(required []Check) error {
	unfired := lo.Filter(required, func(c Check, _ int) bool { return s[c.event()] == 0 })
	if len(unfired) > 0 {
		return fmt.Errorf("these checks never fired: %q", unfired)
	}
	return nil
}

func (c Check) event() Event { return Event{Kind: "check", Name: string(c)} }

// countCheck records that check c has run.
func (d *drill) countCheck(c Check) { d.events = append(d.events, c.event()) }
