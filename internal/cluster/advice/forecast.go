package advice

// Forecast predicts the outcome of a step. A zero field promises nothing. Counts are partitions, and writes are those
// with acks=all.
type Forecast struct {
	// Condition must hold, or be established, before the step. The tool cannot check it.
	Condition Condition `json:"condition,omitempty"`
	// LostDisks are the brokers that the condition [IfDisksLost] refers to.
	LostDisks []int32 `json:"lostDisks,omitempty"`

	// Effect is what the step is for, unless the figures below say that.
	Effect Effect `json:"effect,omitempty"`

	// Lossless promises that every acknowledged record which any broker has is kept.
	Lossless bool `json:"lossless,omitempty"`
	// LosslessIfDisksIntact promises that the partitions of LeadersReturn keep all their acknowledged records, unless a
	// broker has lost some from its disk.
	LosslessIfDisksIntact bool `json:"losslessIfDisksIntact,omitempty"`
	// UncleanElection warns that the partitions of LeadersReturn may lose records, because
	// unclean.leader.election.enable is set.
	UncleanElection bool `json:"uncleanElection,omitempty"`
	// MayLoseRecords are the partitions that give up what only offline replicas have.
	MayLoseRecords Partitions `json:"mayLoseRecords,omitzero"`

	// LeadersReturn are the partitions that regain a leader.
	LeadersReturn Partitions `json:"leadersReturn,omitzero"`
	// WritesResume is a lower bound of the partitions that accept writes again.
	WritesResume int `json:"writesResume,omitempty"`
	// WritesMayResume replaces WritesResume if it would count on StalledObservers.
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
	// Name, such as "orders-0", is set if only one partition is in question.
	Name string `json:"name,omitempty"`
}

// Condition is what a step assumes.
type Condition string

// The conditions.
const (
	IfDisksLost            Condition = "if-disks-lost"
	IfSiteLost             Condition = "if-site-lost"
	IfMajorityLost         Condition = "if-majority-lost"
	IfStillStalled         Condition = "if-still-stalled"
	IfCopyTooSlow          Condition = "if-copy-too-slow"
	IfTopicsDeleted        Condition = "if-topics-deleted"
	IfMeantToObserve       Condition = "if-meant-to-observe"
	IfFileHasList          Condition = "if-file-has-list"
	AfterDirectoryRepair   Condition = "after-directory-repair"
	AfterSettingRack       Condition = "after-setting-rack"
	AfterClearingOldSite   Condition = "after-clearing-old-site"
	AfterCopyingLogs       Condition = "after-copying-logs"
	AfterStoppingProducers Condition = "after-stopping-producers"
)

// Effect is the qualitative outcome of a step.
type Effect string

// The effects on replicas and on the quorum.
const (
	Replicates           Effect = "replicates"
	ReplicatesNewLeaders Effect = "replicates-new-leaders"
	HasNoReplicas        Effect = "has-no-replicas"
	FullReplicasRejoin   Effect = "full-replicas-rejoin"
	EnablesRebuild       Effect = "enables-rebuild"
	RebuildsIncomplete   Effect = "rebuilds-incomplete"
	AddsSpareReplicas    Effect = "adds-spare-replicas"
	RestoresLayout       Effect = "restores-layout"
	RetiresBroker        Effect = "retires-broker"
	EnablesDrain         Effect = "enables-drain"
	ReplacesLostBrokers  Effect = "replaces-lost-brokers"
	FinishesDrain        Effect = "finishes-drain"
	LowersMinISR         Effect = "lowers-min-isr"
	ReachesMinISR        Effect = "reaches-min-isr"
	AvoidsQuorumLoss     Effect = "avoids-quorum-loss"
	ForcesQuorum         Effect = "forces-quorum"
	MovesLeadership      Effect = "moves-leadership"
	RestoresQuorum       Effect = "restores-quorum"
	AddsControllers      Effect = "adds-controllers"
)

// The effects on the configuration.
const (
	Unlists                Effect = "unlists"
	StoresList             Effect = "stores-list"
	RelistsObservers       Effect = "relists-observers"
	ObserversStayInSync    Effect = "observers-stay-in-sync"
	FileObserversJoin      Effect = "file-observers-join"
	DeletesInvalidKeys     Effect = "deletes-invalid-keys"
	UnboundsRPO            Effect = "unbounds-rpo"
	UnfencesLeaders        Effect = "unfences-leaders"
	AcceptsReplicas        Effect = "accepts-replicas"
	RemovesOwnThrottle     Effect = "removes-own-throttle"
	RemovesForeignThrottle Effect = "removes-foreign-throttle"
)

// The effects on logs and records.
const (
	OffersMoreLogs      Effect = "offers-more-logs"
	ElectsBestLog       Effect = "elects-best-log"
	ElectsObservers     Effect = "elects-observers"
	RecoversRecords     Effect = "recovers-records"
	EmptiesObservers    Effect = "empties-observers"
	FinishesRecovery    Effect = "finishes-recovery"
	RepairsApplications Effect = "repairs-applications"
	ResumesRecovery     Effect = "resumes-recovery"
	GivesUpRecords      Effect = "gives-up-records"
	CopiesStale         Effect = "copies-stale"
	FailsBack           Effect = "fails-back"
	RestoresMinISR      Effect = "restores-min-isr"
)

// The effects of steps that inform.
const (
	ShowsReplacement      Effect = "shows-replacement"
	ShowsProgress         Effect = "shows-progress"
	ExplainsLostLease     Effect = "explains-lost-lease"
	ExplainsLateMetadata  Effect = "explains-late-metadata"
	ComparesRemainingLogs Effect = "compares-remaining-logs"
	ExplainsUnfetched     Effect = "explains-unfetched"
)
