package advice

import (
	"cmp"
	"encoding/json"
	"fmt"
	"strconv"
	"strings"

	"github.com/dustin/go-humanize/english"
	"github.com/samber/lo"

	"observer-patch/internal/textutil"
)

const program = "observerctl"

// Connection holds the flags with which the operator has selected the cluster. Suggested commands repeat them.
type Connection struct {
	Bootstrap     []string
	CommandConfig string
	Context       string
	VisibleOnly   bool
}

// arguments builds a command line. Its methods omit flags whose value is empty.
type arguments []string

func command(words ...string) arguments { return words }

func (a arguments) with(words ...string) arguments { return append(a, lo.Without(words, "")...) }

func (a arguments) flag(name string, values ...string) arguments {
	if value := strings.Join(values, ","); value != "" {
		return append(a, name, value)
	}
	return a
}

func (a arguments) flagIf(set bool, name string) arguments {
	if set {
		return append(a, name)
	}
	return a
}

// topicsOrAll selects topics as protect and switchover do.
func (a arguments) topicsOrAll(t Targets) arguments {
	return a.with(t.Topics...).flagIf(len(t.Topics) == 0, "--all").flag("--ignore-topic", t.IgnoredTopics...)
}

// roleChange selects brokers and topics as promote and demote do.
func (a arguments) roleChange(t Targets) arguments {
	a = a.with(digits(t.Brokers)...)
	for _, rack := range t.Racks {
		a = a.flag("--rack", rack)
	}
	a = a.flag("--topic", t.Topics...).flagIf(t.DefaultOnly, "--default-only")
	return a.flagIf(t.IgnoreFile, "--ignore-file").flag("--distribute", t.Distribute)
}

// acl selects an operation and its resources as kafka-acls.sh does.
func (a arguments) acl(acl ACL) arguments {
	option := "--" + strings.ReplaceAll(strings.ToLower(acl.Resource), "_", "-")
	a = a.flag("--operation", strings.ReplaceAll(acl.Operation, "_", "")).flagIf(len(acl.Names) == 0, option)
	for _, name := range acl.Names {
		a = a.flag(option, name)
	}
	return a
}

// consents adds the flags with which the operator takes responsibility for an election.
func (a arguments) consents(t Targets) arguments {
	return a.flagIf(t.Fenced, "--fenced").flagIf(t.Revert, "--revert-failover")
}

// quoted returns the command line, quoted for a POSIX shell.
func (a arguments) quoted() string {
	return strings.Join(lo.Map(a, func(arg string, _ int) string { return textutil.ShellQuote(arg) }), " ")
}

func digits(ids []int32) []string {
	return lo.Map(ids, func(id int32, _ int) string { return strconv.Itoa(int(id)) })
}

// Args returns the arguments of observerctl that perform the step, or nil for a manual step.
func (s Step) Args(c Connection) []string {
	args := s.arguments()
	if args == nil || s.Kind == HelpControllers || s.Kind == HelpRunbook || s.Kind == RecoverQuorum {
		return args
	}

	// Via replaces only an explicit --bootstrap-server. A context already has the addresses of all brokers.
	if s.Targets.Via != "" && len(c.Bootstrap) > 0 {
		c.Bootstrap = []string{s.Targets.Via}
	}

	args = args.flag("--bootstrap-server", c.Bootstrap...)
	args = args.flag("--command-config", c.CommandConfig)
	return args.flag("--context", c.Context).flagIf(c.VisibleOnly, "--visible-topics-only")
}

func (s Step) arguments() arguments {
	t := s.Targets
	switch s.Kind {
	case Status:
		return command("status")
	case StatusDetails:
		return command("status", "-v")
	case Lag:
		return command("lag")
	case HelpControllers:
		return command("help", "lost-site")
	case HelpRunbook:
		return command("help", "runbook")
	case RecoverQuorum:
		return command("quorum", "recover", "--config", "controller.properties")
	case Promote:
		return command("promote").roleChange(t)
	case Demote:
		return command("demote").roleChange(t)
	case SetPolicy:
		return command("policy", t.Policy).flag("--topic", t.Topics...)
	case DisableMaxLag:
		return command("policy", "--max-lag", "off").flag("--topic", t.Topics...)
	case DisableLease:
		return command("policy", "--lease", "off").flag("--topic", t.Topics...)
	case ResetTopics:
		return command("policy", "reset").flag("--topic", t.Topics...)
	case ResetLists:
		return command("policy", "reset", "--only", "list").flag("--topic", t.Topics...)
	case ResetInvalid:
		return command("policy", "reset", "--invalid")
	case Protect:
		args := command("protect").topicsOrAll(t).flag("--observer", digits(t.Brokers)...).flag("--rack", t.Racks...)
		if t.Observers > 0 {
			args = args.flag("--count", strconv.Itoa(t.Observers))
		}
		return args
	case Drain:
		return command("drain").with(digits(t.Brokers)...).flag("--to", digits(t.Successors)...)
	case Reassign:
		return command("reassign").with(t.Path)
	case CancelReassignment:
		args := command("reassign", "--cancel").with(t.Topics...)
		if t.Unthrottled {
			args = args.flag("--throttle", "0")
		}
		return args
	case Switchover:
		if t.Failback {
			return command("switchover", "--failback")
		}
		return command("switchover").flag("--to", t.Racks...).topicsOrAll(t)
	case Elect:
		args := command("elect").consents(t)
		return args.flag("--export-dir", t.Path).with(t.Partitions...)
	case RestoreSettings:
		return command("elect", "--restore")
	case AcceptTheLoss:
		return command("accept-loss").with(t.Partitions...)
	case Failover:
		return command("failover").flag("--to", t.Racks...).consents(t).flag("--export-dir", t.Path).with(t.Topics...)
	case Salvage:
		args := command("salvage").flagIf(t.EmptyObservers, "--empty-observers")
		for _, group := range t.Groups {
			args = append(args, "--rewind-group", group)
		}
		return args.flag("--export-dir", t.Path).with(t.Partitions...)
	case CopyBack:
		return command("salvage", "copy", t.Path, "--all")
	case WriteOff:
		return command("salvage", "--write-off").with(t.Partitions...)
	case Report:
		return command("salvage", "report")
	case Forget:
		return command("salvage", "forget", t.Note)
	case Export:
		return command("salvage", "export").flag("--export-dir", t.Path).with(t.Partitions...)
	case ExportBothSides:
		return command("salvage", "export", "--both-sides").flag("--export-dir", t.Path).with(t.Partitions...)
	}
	return nil
}

// Instruction returns the step's command line, quoted for a POSIX shell, or the description of a manual step.
func (s Step) Instruction(c Connection) string {
	if args := s.Args(c); args != nil {
		return program + " " + arguments(args).quoted()
	}

	t := s.Targets
	switch s.Kind {
	case StartBrokers:
		return "start " + textutil.Brokers(t.Brokers)
	case ReplaceBrokers:
		return "replace " + textutil.Brokers(t.Brokers)
	case StopBrokers:
		return "stop " + textutil.Brokers(t.Brokers)
	case RestartBrokers:
		return "restart " + textutil.Brokers(t.Brokers)
	case CheckServerLog:
		return "check the server log of " + textutil.Brokers(t.Brokers)
	case StartControllers:
		if len(t.Controllers) == 0 {
			return "start the offline controllers"
		}
		return "start " + textutil.Nodes("controller", t.Controllers)
	case AddReplicas:
		return "add replicas to " + textutil.JoinFirst(t.Topics)
	case RemoveThrottle:
		return "remove or raise the replication throttle of " + textutil.JoinFirst(t.Topics)
	case Uncordon:
		return "clear cordoned.log.dirs on " + textutil.Brokers(t.Brokers)
	case Unregister:
		return "kafka-cluster.sh unregister --id " + strings.Join(digits(t.Brokers), ",")
	case CheckControllerFiles:
		return "check observer.ids on controllers"
	case StoreMinISR:
		return command("kafka-configs.sh", "--alter", "--entity-type", "brokers", "--entity-default").
			flag("--add-config", fmt.Sprint("min.insync.replicas=", t.MinISR)).
			flag("--bootstrap-server", cmp.Or(strings.Join(c.Bootstrap, ","), t.Via)).
			flag("--command-config", c.CommandConfig).quoted()
	case SetRetention:
		return command("kafka-configs.sh", "--alter", "--entity-type", "brokers").
			flag("--entity-name", digits(t.Brokers)...).flag("--add-config", t.Setting).
			flag("--bootstrap-server", cmp.Or(strings.Join(c.Bootstrap, ","), t.Via)).
			flag("--command-config", c.CommandConfig).quoted()
	case Grant:
		return command("kafka-acls.sh", "--add", "--allow-principal", cmp.Or(t.ACL.Principal, "User:NAME")).acl(*t.ACL).
			flag("--bootstrap-server", cmp.Or(strings.Join(c.Bootstrap, ","), t.Via)).
			flag("--command-config", "admin.properties").quoted()
	case ChooseObserver:
		return "choose or add observer brokers"
	case ListObservers:
		return Step{Kind: Demote}.Instruction(c) + " ID..."
	}
	return string(s.Kind)
}

// Quoted returns the instruction in quotes, for use within a sentence.
func (s Step) Quoted(c Connection) string { return "'" + s.Instruction(c) + "'" }

// String is [Step.Quoted] without connection flags.
func (s Step) String() string { return s.Quoted(Connection{}) }

// MarshalJSON encodes the step with two additional fields. "args" is the result of [Step.Args] without connection
// flags, and "text" is the human-readable instruction and explanation.
func (s Step) MarshalJSON() ([]byte, error) {
	type data Step // drops MarshalJSON, to avoid infinite recursion
	return json.Marshal(struct {
		data
		Args []string `json:"args,omitempty"`
		Text string   `json:"text"`
	}{
		data: data(s),
		Args: s.Args(Connection{}),
		Text: join(": ", s.Instruction(Connection{}), s.Explanation()),
	})
}

// effectTexts maps each effect to the explanation that is printed to the right of a step's instruction:
//
//	observerctl lag    shows the progress of each replica
//	start broker 4     to replicate from the current leaders
//
// A text says what the step does, gives the reason for it, or offers an alternative that begins with "or".
var effectTexts = map[Effect]string{
	Replicates:           "to replicate from the current leaders",
	ReplicatesNewLeaders: "to replicate from the new leaders",
	HasNoReplicas:        "or remove the broker with kafka-cluster.sh unregister, because it has no replicas",
	FullReplicasRejoin:   "lets the full replicas rejoin the ISRs",
	EnablesRebuild:       "salvage needs the full replicas to be in sync",
	RebuildsIncomplete:   "rebuilds the incomplete replicas",
	AddsSpareReplicas:    "adds full replicas, so that a broker can restart without failed writes",
	RestoresLayout:       "restores the layout, and asks before it removes replicas",
	RetiresBroker:        "removes the drained broker; add --bootstrap-server",
	EnablesDrain:         "start new brokers with empty disks; if they have new IDs, run status again",
	ReplacesLostBrokers:  "rebuilds the replicas of the lost brokers",
	FinishesDrain:        "finishes the drain, unless it is still running",
	LowersMinISR:         "lowers min.insync.replicas, so new records have fewer copies until it is restored",
	ReachesMinISR:        "or lower min.insync.replicas, which exceeds the replication factor",
	AvoidsQuorumLoss:     "a restart would break the controller quorum",
	ForcesQuorum:         "fence the lost nodes, stop a surviving controller, and run this on its host with --fenced",
	MovesLeadership:      "an in-sync replica takes over",
	RestoresQuorum:       "a quorum needs a majority",
	AddsControllers:      "see its step 5; until then, one failure loses the quorum again",

	Unlists:                "removes this entry from the observer list",
	CompletesReassignment:  "changes no role, but completes the reassignment; needs ALTER on the cluster",
	AlignsFiles:            "writes the same list on all nodes; or promote instead, if that was your intention",
	FinishesPromotion:      "writes the same list on all nodes; a demotion is not safe yet",
	AdmitsPromoted:         "a controller that still lists a broker keeps it out of the ISRs",
	EnablesElection:        "stores the observer list in the cluster, which elect needs; then run status again",
	ChecksApplications:     "rewinds stopped groups, and ends hanging transactions",
	KeepsRole:              "makes its replacement an observer too; then run status again",
	UndoesElection:         "restores the settings from before the election",
	RecoversByHand:         "follow 'A leader has lost records' there, to restore them or to accept the loss",
	ComparesOldCopy:        "follow 'A replica keeps an old copy' there, before you delete the directory",
	ElectsKeptLog:          "elects the replicas that have the lost records; discards what was written since the loss",
	GivesUpLostRecords:     "deletes the lost records for good; first stop the consumers and transactional producers",
	ResumesReplicas:        "lets the stopped replicas follow their leaders, which have their records again",
	RemovesDecisions:       "finishes an interrupted run, unless it is still running",
	RelistsObservers:       "makes the cluster's observers apply to these topics again",
	ObserversStayInSync:    "writes then wait for the observers; or add a broker, and run status again",
	DeletesInvalidKeys:     "deletes the keys that brokers ignore",
	KeepsBrokersMinISR:     "makes the brokers' value the cluster default",
	AlignsRetention:        "keeps as much as the other replicas; or lower their retention instead",
	DeletesNote:            "deletes the note",
	RemovesLagLimit:        "a failover can then lose any amount of data",
	UnfencesLeaders:        "an isolated leader then acknowledges writes that a failover loses",
	AcceptsReplicas:        "or add another observer broker; then run status again",
	RemovesOwnThrottle:     "removes the throttle of a finished copy, unless a running watch does so first",
	RemovesForeignThrottle: "another tool set the throttle; use that tool, or kafka-configs.sh",

	OffersMoreLogs:      "gives the election more logs; then run status",
	AllowsComparison:    "any of them may have the best log; then run status again",
	FencesLeaders:       "offline brokers may still accept writes",
	AppendsRecords:      "appends the former leaders' records, except to compacted topics",
	ElectsBestLog:       "elects the best log",
	ElectsObservers:     "elects the replicas that have the records",
	RecoversRecords:     "exports the records that the leaders lack",
	EmptiesObservers:    "exports the observers' logs and empties them; afterwards, only the export has the records",
	FinishesRecovery:    "closes the recovery",
	RepairsApplications: "repairs groups and transactions, as soon as writes work",
	RewindsGroups: "only if the owners agree, as it repeats all that was read since the loss (see --dry-run); " +
		"otherwise use --skip-group",
	ResumesRecovery: "resumes the earlier command, unless it is still running",
	DiscardsRecords: "discards the missing records permanently",
	CopiesStale:     "rebuilds the replicas that may have missed tombstones, one at a time",
	FailsBack:       "restores the roles from before the failover, when you are ready",
	RestoresMinISR:  "replaces the lost replicas, so that salvage can restore the original settings",

	ShowsReplacement:      "shows how to replace the lost brokers with drain",
	ShowsFailback:         "shows what the failback is waiting for",
	AwaitsController:      "wait a minute first, so that the brokers can find the new active controller",
	ShowsProgress:         "shows the progress of each replica",
	ExplainsLostLease:     "the broker gets no metadata: check its link to the quorum, and metadata.max.idle.interval.ms",
	ExplainsLateMetadata:  "metadata appears delayed: compare the broker's clock with the active controller's",
	ComparesRemainingLogs: "compares the remaining logs, and asks for confirmation",
	ExplainsUnfetched:     "also check that other brokers can connect to this broker's inter-broker listener",
}

// Explanation describes the step's forecast. It returns "" if the step has no forecast.
func (s Step) Explanation() string {
	if s.Kind == ChooseObserver {
		protect := Step{Kind: Protect, Targets: s.Targets}
		return fmt.Sprintf("then run '%s --observer ID'", protect.Instruction(Connection{}))
	}
	if s.Kind == ListObservers {
		return fmt.Sprintf("specify all observers; if the invalid key should list none, run %s", Step{Kind: ResetInvalid})
	}

	f := s.Forecast
	outcome := join("; ", s.recordsText(), effectTexts[f.Effect], f.WritesText())
	switch t := s.Targets; {
	case t.Host != "":
		outcome = join(": ", "on the host "+t.Host, outcome)
	case s.Kind == Salvage && len(t.Brokers) > 0:
		outcome = join(": ", english.PluralWord(len(t.Brokers), "on the host of ", "on the hosts of ")+
			textutil.Brokers(t.Brokers), outcome)
	}

	switch f.Condition {
	case IfDisksLost:
		lost := english.PluralWord(len(f.LostDisks), "has lost its disk", "have lost their disks")
		return fmt.Sprintf("if %s %s: %s", textutil.Brokers(f.LostDisks), lost, outcome)
	case IfGoneForGood:
		return fmt.Sprintf("if %s will not return: %s", textutil.Brokers(s.Targets.Brokers), outcome)
	case IfSiteLost:
		return join(": ", "if the brokers cannot return in time", outcome)
	case IfMajorityLost:
		return join(": ", "only if a majority is down, and cannot return in time", outcome)
	case IfStillStalled:
		return join("; ", "if the broker stays stalled; see its server log for the cause", outcome)
	case IfCopyTooSlow:
		return join("; ", "if the copy is too slow: lets it continue without a throttle", outcome)
	case IfTopicsDeleted:
		return join("; ", "if these topics were deleted", outcome)
	case IfPolicyWanted:
		return join("; ", "if the brokers should promote observers; otherwise, use off instead of on", outcome)
	case IfDemotedByMistake:
		return join("; ", "if the demotion was a mistake", outcome)
	case IfStoppedToRestore:
		return join(": ", "only if you have just stopped the brokers that status listed", outcome)
	case IfWatchStopped:
		return join("; ", "only if watch has stopped, or has lost its state", outcome)
	case IfMeantToObserve:
		return join("; ", "if this broker is meant to be the observer; then run status again", outcome)
	case AfterDirectoryRepair:
		return join("; ", "once its log directory is repaired", outcome)
	case AfterSettingRack:
		return join("; ", "after setting its broker.rack", outcome)
	case AfterClearingOldSite:
		return join(": ", "only after clearing the old controllers that have not joined the new quorum", outcome)
	case AfterStoppingProducers:
		return join("; ", "once the producers have stopped", outcome)
	case AfterCopyingOwnLogs:
		return join(": ", "only after copying the log directories", outcome)
	case AfterCopyingAllLogs:
		return join("; ", "only after copying the log directories of all brokers, running or not", outcome)
	case AfterCopyingLogs:
		return join("; ", outcome, "if a broker lost data, first copy the log directories of the other full replicas")
	}
	return outcome
}

// recordsText describes which partitions regain a leader, and whether records may be lost.
func (s Step) recordsText() string {
	f := s.Forecast
	var returning, loss string
	if f.LeadersReturn.Count > 0 {
		returning = "brings back " + f.LeadersReturn.String()
	}

	switch {
	case s.Targets.Revert && f.Effect != ElectsObservers:
		loss = "may discard EVERYTHING that was written since the previous failover"
	case f.Lossless:
		loss = "no data loss"
	case f.LosslessIfDisksIntact:
		disks := english.PluralWord(len(s.Targets.Brokers), "its disk is", "their disks are")
		if returning != "" {
			returning += ", losing nothing"
		}
		return join(": ", "if "+disks+" intact", returning)
	case f.UncleanElection:
		loss = "but unclean leader election is enabled, and may lose records"
	case f.MayLoseRecords.Count > 0:
		loss = "may lose records of " + f.MayLoseRecords.String()
	}
	return join(", ", returning, loss)
}

// WritesText describes where writes resume or pause, and how many partitions gain an observer.
func (f Forecast) WritesText() string {
	var parts []string
	if len(f.StalledObservers) > 0 {
		parts = append(parts, fmt.Sprintf("writes may resume on %s, but %s %s stalled on other partitions",
			partitions(f.WritesMayResume), textutil.Nodes("observer", f.StalledObservers),
			english.PluralWord(len(f.StalledObservers), "is", "are")))
	}
	if f.WritesResume > 0 {
		parts = append(parts, "writes resume on "+partitions(f.WritesResume))
	}
	if f.WritesAwaitCatchUp > 0 {
		parts = append(parts, partitions(f.WritesAwaitCatchUp)+" can accept writes once an observer has caught up")
	}
	if f.WritesPause > 0 {
		parts = append(parts, "meanwhile, writes stop on "+partitions(f.WritesPause))
	}
	if f.GainObserver > 0 {
		parts = append(parts, "adds observers to "+partitions(f.GainObserver))
	}
	return join("; ", parts...)
}

// String returns the name of the only partition, or a count such as "2 partitions".
func (p Partitions) String() string {
	if p.Name != "" {
		return p.Name
	}
	return partitions(p.Count)
}

// Render returns the lines that present alternative procedures. An empty line precedes each heading.
func Render(alternatives []Procedure, c Connection) []string {
	var lines []string
	repairs := 0
	for i, p := range alternatives {
		if p.Goal == Repair {
			repairs++
		}

		switch {
		case p.Goal == Undo || p.Goal == UndoAfterOutage:
			lines = append(lines, p.renderUndo(c)...)
			continue
		case p.Goal != Repair || repairs == 1:
			lines = append(lines, "", p.heading())
		case repairs == 2:
			// The first Repair procedure is the recommendation. Later ones share a heading if each is a single step.
			lines = append(lines, "", "Or instead:")
		case len(p.Steps) > 1:
			lines = append(lines, "Or, in this order:")
		case len(alternatives[i-1].Steps) > 1:
			lines = append(lines, "Or:")
		}
		for _, s := range p.Steps {
			lines = append(lines, s.render(c)...)
		}
	}
	return lines
}

// render formats the instruction and its explanation in two columns. An instruction that is too wide for its column
// gets a separate line.
func (s Step) render(c Connection) []string {
	const width = 33
	row := func(left, right string) string {
		return strings.TrimRight(fmt.Sprintf("  %-*s  %s", width, left, right), " ")
	}
	instruction := s.Instruction(c)
	if len(instruction) <= width {
		return []string{row(instruction, s.Explanation())}
	}
	return lo.Without([]string{row(instruction, ""), row("", s.Explanation())}, "")
}

func (p Procedure) heading() string {
	switch p.Goal {
	case Continue:
		return "Next:"
	case AcceptLoss:
		return "As a last resort:"
	case RecoverAtNewOffsets:
		return "To recover the records at new offsets, without downtime:"
	case KeepSoleCopies:
		return "Stop the producers. Then do all of this, in order, to keep every record:"
	case KeepLostRecords:
		return "Stop the producers. Then do all of this, in order, to restore the lost records:"
	case RestoreOffsets:
		stop, _ := lo.Find(p.Steps, func(s Step) bool { return s.Kind == StopBrokers })
		return fmt.Sprintf("Or stop the producers, and restore the records at their original offsets, with an outage of "+
			"all topics on %s:", textutil.Brokers(stop.Targets.Brokers))
	}
	return "Do this:"
}

func (p Procedure) renderUndo(c Connection) []string {
	label := "undo"
	if p.Goal == UndoAfterOutage {
		label = "undo, when the offline brokers are back"
	}
	var lines []string
	for _, s := range p.Steps {
		lines = append(lines, label+": "+s.Instruction(c))
		label = "and"
	}
	return lines
}

// join joins the parts that are not empty.
func join(separator string, parts ...string) string {
	return strings.Join(lo.Without(parts, ""), separator)
}

func partitions(n int) string { return textutil.Count(n, "partition") }
