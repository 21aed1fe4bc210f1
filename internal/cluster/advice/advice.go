// Package advice represents the next steps that observerctl suggests to an operator. A [Step] consists of a kind of
// action, its targets, and a [Forecast] of the outcome. A [Procedure] is a sequence of steps.
//
// Advice is structured data, so that JSON consumers and tests can follow it without parsing text. render.go turns it
// into command lines and sentences.
package advice

// Kind is what a step does.
type Kind string

// The steps that an operator performs manually.
const (
	StartBrokers Kind = "start-brokers"
	StopBrokers  Kind = "stop-brokers"
	// StartControllers without targets means all offline controllers, whose IDs cannot be read without a quorum.
	StartControllers Kind = "start-controllers"
	RestartBrokers   Kind = "restart-brokers"
	CheckServerLog   Kind = "check-server-log"
	AddReplicas      Kind = "add-replicas"
	// RemoveThrottle removes or raises a replication throttle that another tool has set on the topics.
	RemoveThrottle Kind = "lift-throttle"
	// Uncordon removes cordoned.log.dirs from the brokers (KIP-1066).
	Uncordon Kind = "uncordon"
	// ReplaceBrokers starts new brokers with empty disks, in place of the target brokers.
	ReplaceBrokers Kind = "replace-brokers"
	// Unregister removes one broker with kafka-cluster.sh.
	Unregister Kind = "unregister"
	// CheckControllerFiles compares the observer.ids files of the controllers with those of the brokers.
	CheckControllerFiles Kind = "check-controller-files"
	// StoreMinISR sets the cluster default of min.insync.replicas with kafka-configs.sh.
	StoreMinISR Kind = "store-min-isr"
	// SetRetention changes a retention setting of one broker with kafka-configs.sh.
	SetRetention Kind = "set-retention"
	// Grant adds an ACL with kafka-acls.sh.
	Grant Kind = "grant"
	// ChooseObserver asks the operator to pick a broker as the observer, and then to run [Protect] with it.
	ChooseObserver Kind = "choose-observer"
	// ListObservers asks the operator to replace an invalid observer list, by running [Demote] with all observers.
	ListObservers Kind = "list-observers"
)

// The steps that are commands of this tool.
const (
	Status             Kind = "status"
	StatusDetails      Kind = "status-details"
	Lag                Kind = "lag"
	HelpControllers    Kind = "help-controllers"
	HelpRunbook        Kind = "help-runbook"
	Promote            Kind = "promote"
	Demote             Kind = "demote"
	SetPolicy          Kind = "set-policy"
	DisableMaxLag      Kind = "lift-max-lag"
	DisableLease       Kind = "lift-lease"
	ResetTopics        Kind = "reset-topics"
	ResetLists         Kind = "reset-lists"
	ResetInvalid       Kind = "reset-invalid"
	Protect            Kind = "protect"
	Drain              Kind = "drain"
	Reassign           Kind = "reassign"
	CancelReassignment Kind = "cancel-reassignment"
	Switchover         Kind = "switchover"
	Failover           Kind = "failover"
	Elect              Kind = "elect"
	RestoreSettings    Kind = "restore-settings"
	AcceptTheLoss      Kind = "accept-loss"
	Salvage            Kind = "salvage"
	Report             Kind = "report"
	Forget             Kind = "forget"
	WriteOff           Kind = "write-off"
	Export             Kind = "export"
	ExportBothSides    Kind = "export-both-sides"
	CopyBack           Kind = "copy-back"
)

// RecoverQuorum is a command of this tool that runs on the host of a surviving controller, not against a broker.
const RecoverQuorum Kind = "recover-quorum"

// Step is one action that the operator should take.
type Step struct {
	Kind     Kind     `json:"kind"`
	Targets  Targets  `json:"targets,omitzero"`
	Forecast Forecast `json:"forecast,omitzero"`
}

// Targets are what a step applies to. Each kind uses the fields for which its command has an argument or a flag.
type Targets struct {
	Brokers     []int32  `json:"brokers,omitempty"`
	Controllers []int32  `json:"controllers,omitempty"`
	Racks       []string `json:"racks,omitempty"`
	// Successors receive the replicas of Brokers.
	Successors []int32 `json:"successors,omitempty"`
	// Topics limits the step to these topics. For most kinds of step, an empty list means all topics.
	Topics []string `json:"topics,omitempty"`
	// IgnoredTopics are left out when the step applies to all topics.
	IgnoredTopics []string `json:"ignoredTopics,omitempty"`
	// Partitions selects topics ("orders") and partitions ("orders:0"). If it is empty, all partitions are selected.
	Partitions []string `json:"partitions,omitempty"`
	// Path is the directory of an export, or the file of a reassignment.
	Path string `json:"path,omitempty"`
	// Note selects state that this tool has stored in the dynamic configuration, under observer.note.NAME.*.
	Note string `json:"note,omitempty"`
	// Via is the HOST:PORT of the broker to connect to. It is set if an earlier step may stop the bootstrap brokers,
	// and for Kafka's own tools, which cannot use a context.
	Via string `json:"via,omitempty"`
	// Host is the machine to run the command on. If a [Salvage] step sets Brokers instead, it must be run on the host of
	// each of those brokers.
	Host string `json:"host,omitempty"`

	// Fenced confirms that the offline brokers have stopped, because an earlier step stops them.
	Fenced bool `json:"fenced,omitempty"`
	// Revert permits leaders that lack everything that was written since an earlier failover.
	Revert bool `json:"revert,omitempty"`
	// Failback makes a [Switchover] restore the roles from before a failover.
	Failback bool `json:"failback,omitempty"`
	// Groups are the consumer groups that [Salvage] rewinds although they may have consumed since the loss.
	Groups []string `json:"groups,omitempty"`
	// EmptyObservers lets [Salvage] truncate observers with which their leaders have no record in common.
	EmptyObservers bool `json:"emptyObservers,omitempty"`
	// DefaultOnly skips the topics that have their own observer list.
	DefaultOnly bool `json:"defaultOnly,omitempty"`
	// IgnoreFile stores a list in the cluster that has come from the observer.ids files.
	IgnoreFile bool `json:"ignoreFile,omitempty"`
	// Distribute is the program that writes the observer.ids files.
	Distribute string `json:"distribute,omitempty"`
	// Policy is the argument of 'policy'.
	Policy string `json:"policy,omitempty"`
	// Unthrottled also removes this tool's throttle from the copies that cannot be canceled.
	Unthrottled bool `json:"unthrottled,omitempty"`
	// Observers is the number of observers per partition, or 0 for the default.
	Observers int `json:"observers,omitempty"`
	// MinISR is the value that [StoreMinISR] sets.
	MinISR int32 `json:"minIsr,omitempty"`
	// Setting is the KEY=VALUE that [SetRetention] sets.
	Setting string `json:"setting,omitempty"`
	// ACL is what [Grant] allows.
	ACL *ACL `json:"acl,omitempty"`
}

// ACL is an operation on resources of one type. It uses Kafka's names, such as "TOPIC" and "ALTER_CONFIGS".
type ACL struct {
	Resource string `json:"resource"`
	// Names is empty for the cluster.
	Names     []string `json:"names,omitempty"`
	Operation string   `json:"operation"`
	// Principal is empty if only the brokers know it.
	Principal string `json:"principal,omitempty"`
}

// Goal is what a procedure achieves.
type Goal string

// The goals.
const (
	// Repair resolves the findings of a status report. Its steps are independent of each other, except that an
	// election depends on the step that stops brokers for it.
	Repair Goal = "repair"
	// Unblock removes the reason why a command has just refused to run.
	Unblock Goal = "unblock"
	// Continue completes what a command has begun.
	Continue Goal = "continue"
	// RecoverAtNewOffsets exports the records of diverged observers, which can then be copied to their topics.
	RecoverAtNewOffsets Goal = "recover-at-new-offsets"
	// RestoreOffsets elects diverged observers, and appends the records of the former leaders.
	RestoreOffsets Goal = "restore-offsets"
	// KeepSoleCopies is like [RestoreOffsets], for the case that the leaders have none of the observers' records.
	KeepSoleCopies Goal = "keep-sole-copies"
	// KeepLostRecords elects full replicas that have the records which their leaders have lost.
	KeepLostRecords Goal = "keep-lost-records"
	// AcceptLoss gives up records, such as those of brokers that will not return.
	AcceptLoss Goal = "give-up"
	// Undo reverts a command.
	Undo Goal = "undo"
	// UndoAfterOutage reverts a failover, once the offline brokers are back.
	UndoAfterOutage Goal = "undo-after-outage"
)

// Procedure is a sequence of steps. Where there are several procedures, they are alternatives, the safest first.
type Procedure struct {
	Goal  Goal   `json:"goal"`
	Steps []Step `json:"steps"`
}

// SplitWriteOff moves a [WriteOff] step into a separate procedure. A write-off discards records, so it must be shown as
// an alternative to the other steps, and not as the step that follows them.
func SplitWriteOff(steps []Step) (others []Step, writeOff []Procedure) {
	for _, step := range steps {
		if step.Kind == WriteOff {
			writeOff = []Procedure{{Goal: AcceptLoss, Steps: []Step{step}}}
		} else {
			others = append(others, step)
		}
	}
	return others, writeOff
}

// ForgetStep returns the step that deletes stored state; see [Targets.Note].
func ForgetStep(note string) Step { return Step{Kind: Forget, Targets: Targets{Note: note}} }

// FailbackStep returns the step that restores the roles from before a failover.
func FailbackStep() Step {
	return Step{Kind: Switchover, Targets: Targets{Failback: true}, Forecast: Forecast{Effect: FailsBack}}
}

// BothSidesDir is the export directory that the steps after [ExportBothSides] share.
const BothSidesDir = "both-sides"

// CopyBackStep returns the step that appends the records of an export to their topics.
func CopyBackStep(dir string) Step {
	return Step{Kind: CopyBack, Targets: Targets{Path: dir}, Forecast: Forecast{Effect: AppendsRecords}}
}
