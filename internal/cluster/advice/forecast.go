package advice

// Forecast predicts the outcome of a step. A field with its zero value makes no prediction. All counts are numbers of
// partitions, and "writes" are writes with acks=all.
type Forecast struct {
	// Condition must hold, or be established, before the step. The tool cannot check it.
	Condition Condition `json:"condition,omitempty"`
	// LostDisks are the brokers that the condition [IfDisksLost] refers to.
	LostDisks []int32 `json:"lostDisks,omitempty"`

	// Effect is the purpose of the step. It is empty if the fields below already describe the purpose.
	Effect Effect `json:"effect,omitempty"`

	// Lossless means that the step keeps every acknowledged record that still exists on any broker.
	Lossless bool `json:"lossless,omitempty"`
	// LosslessIfDisksIntact means that the partitions in LeadersReturn keep all their acknowledged records, provided that
	// no broker has lost data on disk. After a disk was replaced, they may not even get a leader.
	LosslessIfDisksIntact bool `json:"losslessIfDisksIntact,omitempty"`
	// UncleanElection warns that the partitions of LeadersReturn may lose records, because
	// unclean.leader.election.enable is set.
	UncleanElection bool `json:"uncleanElection,omitempty"`
	// MayLoseRecords are the partitions that lose any records that exist only on offline replicas.
	MayLoseRecords Partitions `json:"mayLoseRecords,omitzero"`

	// LeadersReturn are the partitions that regain a leader.
	LeadersReturn Partitions `json:"leadersReturn,omitzero"`
	// WritesResume is the minimum number of partitions that accept writes again.
	WritesResume int `json:"writesResume,omitempty"`
	// WritesMayResume is set instead of WritesResume if the outcome depends on StalledObservers.
	WritesMayResume  int     `json:"writesMayResume,omitempty"`
	StalledObservers []int32 `json:"stalledObservers,omitempty"`
	// WritesAwaitCatchUp counts further partitions, which accept writes once a lagging observer has caught up.
	WritesAwaitCatchUp int `json:"writesAwaitCatchUp,omitempty"`
	// WritesPause counts the partitions that reject writes during the step.
	WritesPause int `json:"writesPause,omitempty"`
	// GainObserver counts the partitions that get an observer.
	GainObserver int `json:"gainObserver,omitempty"`
}

// Partitions is a number of partitions.
type Partitions struct {
	Count int `json:"count"`
	// Name, such as "orders-0", is set only for a single partition.
	Name string `json:"name,omitempty"`
}

// Condition is a precondition of a step. [Step.Explanation] contains the text for each condition.
type Condition string

// The conditions.
const (
	IfDisksLost            Condition = "if-disks-lost"
	IfGoneForGood          Condition = "if-gone-for-good"
	IfSiteLost             Condition = "if-site-lost"
	IfMajorityLost         Condition = "if-majority-lost"
	IfStillStalled         Condition = "if-still-stalled"
	IfCopyTooSlow          Condition = "if-copy-too-slow"
	IfTopicsDeleted        Condition = "if-topics-deleted"
	IfMeantToObserve       Condition = "if-meant-to-observe"
	IfDemotedByMistake     Condition = "if-demoted-by-mistake"
	IfPolicyWanted         Condition = "if-policy-wanted"
	IfStoppedToRestore     Condition = "if-stopped-to-restore"
	IfWatchStopped         Condition = "if-watch-stopped"
	AfterDirectoryRepair   Condition = "after-directory-repair"
	AfterSettingRack       Condition = "after-setting-rack"
	AfterClearingOldSite   Condition = "after-clearing-old-site"
	AfterCopyingLogs       Condition = "after-copying-logs"
	AfterCopyingOwnLogs    Condition = "after-copying-own-logs"
	AfterCopyingAllLogs    Condition = "after-copying-all-logs"
	AfterStoppingProducers Condition = "after-stopping-producers"
)

// Effect is the outcome of a step. effectTexts in render.go contains the text for each effect.
type Effect string

// The effects on replicas and on the quorum.
const (
	// Replicates means that a started or restarted broker fetches from the current leaders.
	Replicates Effect = "replicates"
	// ReplicatesNewLeaders means that a returning broker fetches from the leaders that a failover has elected.
	ReplicatesNewLeaders Effect = "replicates-new-leaders"
	// HasNoReplicas means that the offline broker hosts nothing, so it can be unregistered instead of started.
	HasNoReplicas Effect = "has-no-replicas"
	// FullReplicasRejoin means that the started brokers return to the ISRs.
	FullReplicasRejoin Effect = "full-replicas-rejoin"
	// EnablesRebuild means that salvage can copy a replica again once these brokers are in sync.
	EnablesRebuild Effect = "enables-rebuild"
	// RebuildsIncomplete means that the replicas that lack their leader's oldest records are copied again.
	RebuildsIncomplete Effect = "rebuilds-incomplete"
	// AddsSpareReplicas means that partitions get more full replicas than min.insync.replicas.
	AddsSpareReplicas Effect = "adds-spare-replicas"
	// RestoresLayout means that the assignments match the stored layout again.
	RestoresLayout Effect = "restores-layout"
	// RetiresBroker means that Kafka stops placing new partitions on a drained broker.
	RetiresBroker Effect = "retires-broker"
	// EnablesDrain means that new brokers exist to which the lost brokers can be drained.
	EnablesDrain Effect = "enables-drain"
	// ReplacesLostBrokers means that the replicas of lost brokers are copied to other brokers.
	ReplacesLostBrokers Effect = "replaces-lost-brokers"
	// FinishesDrain means that an interrupted drain moves its remaining replicas.
	FinishesDrain Effect = "finishes-drain"
	// CompletesReassignment means that a reassignment that waits only for observers is submitted again.
	CompletesReassignment Effect = "completes-reassignment"
	// LowersMinISR means that writes resume with fewer copies, until the setting is restored.
	LowersMinISR Effect = "lowers-min-isr"
	// ReachesMinISR means that a topic gets as many replicas as its min.insync.replicas requires.
	ReachesMinISR Effect = "reaches-min-isr"
	// AvoidsQuorumLoss means that the step replaces a restart, which the quorum would not survive.
	AvoidsQuorumLoss Effect = "avoids-quorum-loss"
	// ForcesQuorum means that one surviving controller becomes the only voter.
	ForcesQuorum Effect = "forces-quorum"
	// MovesLeadership means that another in-sync replica becomes the leader.
	MovesLeadership Effect = "moves-leadership"
	// RestoresQuorum means that a majority of the controllers runs again.
	RestoresQuorum Effect = "restores-quorum"
	// AddsControllers means that a recovered quorum grows back to its former size.
	AddsControllers Effect = "adds-controllers"
)

// The effects on the configuration.
const (
	// Unlists means that an entry is removed from the observer list.
	Unlists Effect = "unlists"
	// AlignsFiles means that the observer.ids files that differ all get the list with the observer.
	AlignsFiles Effect = "aligns-files"
	// FinishesPromotion means that the observer.ids files that differ all get the list without the promoted broker.
	FinishesPromotion Effect = "finishes-promotion"
	// AdmitsPromoted means that the controllers stop keeping a promoted broker out of the ISRs.
	AdmitsPromoted Effect = "admits-promoted"
	// EnablesElection means that the observer list is stored in the cluster. No advice has it, as elect does that itself.
	EnablesElection Effect = "enables-election"
	// KeepsRole means that a drain will replace a lost observer with an observer.
	KeepsRole Effect = "keeps-role"
	// ChecksApplications means that elect rewinds stopped groups, and says how to abort the transactions that hang.
	ChecksApplications Effect = "checks-applications"
	// UndoesElection means that the observer list, the order of replicas and min.insync.replicas are as before elect.
	UndoesElection Effect = "undoes-election"
	// RecoversByHand means that the operator chooses between the log of a stopped replica and the leader's.
	RecoversByHand Effect = "recovers-by-hand"
	// ComparesOldCopy means that the operator checks whether a directory that was set aside is still needed.
	ComparesOldCopy Effect = "compares-old-copy"
	// ElectsKeptLog means that a replica which has kept lost records becomes the leader.
	ElectsKeptLog Effect = "elects-kept-log"
	// GivesUpLostRecords means that the stopped replicas delete the records that their leaders lack.
	GivesUpLostRecords Effect = "gives-up-lost-records"
	// ResumesReplicas means that stopped replicas follow leaders that have all of their records.
	ResumesReplicas Effect = "resumes-replicas"
	// RemovesDecisions means that accept-loss finishes an interrupted run, and deletes what that has stored.
	RemovesDecisions Effect = "removes-decisions"
	// RelistsObservers means that topics lose their own observer lists, and follow the cluster's.
	RelistsObservers Effect = "relists-observers"
	// ObserversStayInSync means that the observers remain in the ISR, to make up for missing full replicas.
	ObserversStayInSync Effect = "observers-stay-in-sync"
	// DeletesInvalidKeys means that the cluster defaults that brokers ignore are deleted.
	DeletesInvalidKeys Effect = "deletes-invalid-keys"
	// KeepsBrokersMinISR means that the min.insync.replicas of the brokers' files becomes the cluster default.
	KeepsBrokersMinISR Effect = "keeps-brokers-min-isr"
	// AlignsRetention means that a broker retains records for as long as the other replicas do.
	AlignsRetention Effect = "aligns-retention"
	// DeletesNote means that state that this tool has stored in the cluster is deleted.
	DeletesNote Effect = "deletes-note"
	// RemovesLagLimit means that writes resume, and the RPO becomes unlimited.
	RemovesLagLimit Effect = "unbounds-rpo"
	// UnfencesLeaders means that leaders accept writes without a lease.
	UnfencesLeaders Effect = "unfences-leaders"
	// AcceptsReplicas means that a cordoned broker can receive replicas again.
	AcceptsReplicas Effect = "accepts-replicas"
	// RemovesOwnThrottle means that the throttle that this tool has set for a finished copy is removed.
	RemovesOwnThrottle Effect = "removes-own-throttle"
	// RemovesForeignThrottle means that a throttle that another tool has set no longer slows a replica.
	RemovesForeignThrottle Effect = "removes-foreign-throttle"
)

// The effects on logs and records.
const (
	// OffersMoreLogs means that the started brokers become candidates in the election that follows.
	OffersMoreLogs Effect = "offers-more-logs"
	// AllowsComparison means that status can compare the logs of the started brokers with the others.
	AllowsComparison Effect = "allows-comparison"
	// FencesLeaders means that the former leaders can no longer acknowledge writes.
	FencesLeaders Effect = "fences-leaders"
	// AppendsRecords means that exported records are written to the ends of their topics.
	AppendsRecords Effect = "appends-records"
	// ElectsBestLog means that the live replica with the best log becomes the leader.
	ElectsBestLog Effect = "elects-best-log"
	// ElectsObservers means that the diverged replicas become the leaders, so that their records keep their offsets.
	ElectsObservers Effect = "elects-observers"
	// RecoversRecords means that the records that the leaders lack are exported.
	RecoversRecords Effect = "recovers-records"
	// EmptiesObservers means that the observers' whole logs are exported, and then truncated.
	EmptiesObservers Effect = "empties-observers"
	// FinishesRecovery means that the recovery is closed, and its temporary settings are restored.
	FinishesRecovery Effect = "finishes-recovery"
	// RepairsApplications means that hanging transactions are ended, and idle groups are rewound.
	RepairsApplications Effect = "repairs-applications"
	// RewindsGroups means that groups are rewound although they have consumed since the loss.
	RewindsGroups Effect = "rewinds-groups"
	// ResumesRecovery means that an interrupted failover or salvage continues.
	ResumesRecovery Effect = "resumes-recovery"
	// DiscardsRecords means that the recovery stops waiting for the records that cannot be exported.
	DiscardsRecords Effect = "gives-up-records"
	// CopiesStale means that the replicas that may have missed tombstones are copied again.
	CopiesStale Effect = "copies-stale"
	// FailsBack means that the brokers get the roles that they had before the failover.
	FailsBack Effect = "fails-back"
	// RestoresMinISR means that topics get enough replicas for their original min.insync.replicas.
	RestoresMinISR Effect = "restores-min-isr"
)

// The effects of steps that only provide information.
const (
	// ShowsReplacement means that status prints the drain that replaces the lost brokers.
	ShowsReplacement Effect = "shows-replacement"
	// ShowsFailback means that status says what the failback waits for.
	ShowsFailback Effect = "shows-failback"
	// AwaitsController means that the brokers may still be looking for the new active controller.
	AwaitsController Effect = "awaits-controller"
	// ShowsProgress means that the operator sees how far each replica is behind.
	ShowsProgress Effect = "shows-progress"
	// ExplainsLostLease means that the broker's lease has expired because it receives no metadata.
	ExplainsLostLease Effect = "explains-lost-lease"
	// ExplainsLateMetadata means that the broker's metadata looks old, which a wrong clock can cause.
	ExplainsLateMetadata Effect = "explains-late-metadata"
	// ComparesRemainingLogs means that the failover's plan shows which logs have survived.
	ComparesRemainingLogs Effect = "compares-remaining-logs"
	// ExplainsUnfetched means that no follower fetches from the broker, which may be unreachable for them.
	ExplainsUnfetched Effect = "explains-unfetched"
)
