// Package quorum recovers a KRaft quorum that has lost its majority. On a stopped controller's host, [Prepare] finds
// the newest metadata, and [Recovery.Apply] replaces the controller's log with one snapshot of it, in which that
// controller is the only voter. docs/full/lost-site.md describes the procedure.
package quorum

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"syscall"
	"time"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/errkind"
	"observer-patch/internal/textutil"
)

// Options are the inputs of a recovery.
type Options struct {
	// Config is the path of the controller's properties.
	Config string
	// From lists directories with copies of other nodes' metadata.log.dir. Each needs only meta.properties and the
	// metadata log.
	From []string
	// Client, if not nil, asks the brokers whether the quorum has a leader, and which brokers there are.
	Client *kafka.Client
	// Timeout is how long a running broker may take to report the end of its metadata log.
	Timeout time.Duration
}

// Plan is what a recovery has found, and what it changes.
type Plan struct {
	ClusterID string `json:"clusterId"`
	// Voter is the controller that becomes the only voter. FormerVoters lists the voters of the lost quorum.
	Voter        Member   `json:"voter"`
	FormerVoters []Member `json:"formerVoters"`
	// Dynamic reports that the voters are stored in the log (KIP-853), rather than in the configuration.
	Dynamic bool `json:"dynamic"`
	// Combined reports that the controller is also a broker.
	Combined bool `json:"combined"`
	// Dir is the controller's metadata.log.dir.
	Dir string `json:"dir"`
	// Format lists the log directories that get a meta.properties.
	Format []string `json:"format,omitempty"`
	// Logs lists the metadata logs that were compared, and Source is the newest of them.
	Logs   []Log `json:"logs"`
	Source Log   `json:"source"`
	// Written is the time of the newest record in Source. Later changes are lost.
	Written time.Time `json:"written"`
	Topics  int       `json:"topics"`
	// Unreachable are the controllers and brokers whose logs were not compared.
	Unreachable []int32 `json:"unreachable"`
	// Racks lists the racks of the surviving brokers.
	Racks []string `json:"racks"`
	// Warnings describe the checks that were skipped.
	Warnings []string `json:"warnings,omitempty"`
}

// Log is the metadata log of a node.
type Log struct {
	Node int32    `json:"node"`
	End  Position `json:"end"`
	// Dir is empty if the log was not read from disk, and End was reported by the running node instead.
	Dir string `json:"dir,omitempty"`
	// TornBytes is the size of an incomplete last batch, which is left out.
	TornBytes int64 `json:"tornBytes,omitempty"`
}

// Recovery is a checked plan. Until it is closed, it holds the controller's lock and port, so that Kafka cannot start.
type Recovery struct {
	Plan Plan

	node *node
	// own is the controller's own log. It is nil if the controller's directory is not formatted.
	own     *source
	sources []*source
	newest  *source
	lock    *dirLock
	socket  net.Listener
	// listener learns from the running brokers where their metadata logs end. If it could not be started, it is nil, and
	// cannotListen holds the reason.
	listener     *listener
	cannotListen error
}

// quietPeriod is the minimum time for which the listener collects Fetch requests. It allows for brokers that can
// connect to this host, but that were not detected as running because this host cannot connect to them. Tests shorten
// it.
var quietPeriod = 3 * time.Second

// Prepare checks that the quorum is lost, and finds the newest metadata log. It changes nothing.
//
// It returns an [errkind.Refused] error if any controller is running, if a running broker may have newer metadata, if a
// log belongs to another cluster, or if a record has an unknown version. A damaged log is an [errkind.Integrity] error,
// and an invalid configuration is an [errkind.Invalid] error. The caller must close the recovery.
func Prepare(ctx context.Context, o Options) (*Recovery, error) {
	n, err := loadNode(o.Config)
	if err != nil {
		return nil, err
	}
	r := &Recovery{node: n}
	if err := r.prepare(ctx, o); err != nil {
		r.Close()
		return nil, cmp.Or(ctx.Err(), err)
	}
	return r, nil
}

func (r *Recovery) prepare(ctx context.Context, o Options) (err error) {
	if r.lock, err = lockDir(r.node.dir); err != nil {
		return err
	}
	if err := r.readSources(o.From); err != nil {
		return err
	}
	if err := r.describe(); err != nil {
		return err
	}

	// Probe the other voters before listening. This host may have taken over another controller's address, and the
	// probe would then find our own listener.
	if err := r.requireStoppedVoters(ctx); err != nil {
		return err
	}
	if err := r.startListener(); err != nil {
		return err
	}
	if err := r.surveyBrokers(ctx, o); err != nil {
		return err
	}

	_, err = r.start(time.Now())
	return cmp.Or(err, ctx.Err())
}

// Close releases the controller's lock and port.
func (r *Recovery) Close() {
	if r.socket != nil {
		_ = r.socket.Close() // nothing was written
	}
	r.lock.release()
}

// readSources reads the controller's own log and the copies, and selects the newest.
func (r *Recovery) readSources(copies []string) (err error) {
	n := r.node
	if r.Plan.Format, err = n.unformatted(); err != nil {
		return err
	}

	if !slices.Contains(r.Plan.Format, n.dir) {
		if r.own, err = readSource(n.dir); err != nil {
			return err
		}
		if r.own.nodeID != n.id {
			return errkind.Refused.Errorf("%s belongs to node %d, but %s has node.id=%d; "+
				"pass another node's directory with --from instead", n.dir, r.own.nodeID, n.configPath, n.id)
		}
		r.sources = append(r.sources, r.own)
	}

	for _, dir := range copies {
		s, err := readCopy(dir)
		if err != nil {
			return err
		}
		r.sources = append(r.sources, s)
		if first := r.sources[0]; s.clusterID != first.clusterID {
			return errkind.Refused.Errorf("%s belongs to cluster %s, but %s to cluster %s; use only this cluster's logs",
				s.dir, s.clusterID, first.dir, first.clusterID)
		}
	}

	if len(r.sources) > 0 {
		r.newest = slices.MaxFunc(r.sources, func(a, b *source) int { return a.origin.End.Compare(b.origin.End) })
	}
	if r.newest == nil || len(r.newest.log.records) == 0 {
		return errkind.Refused.Errorf("%s has no metadata; %s", n.dir, howToCopy("a surviving broker"))
	}
	if r.newest.log.migrating {
		return errkind.Refused.Errorf("%s is in a migration from ZooKeeper, which still has the metadata; "+
			"revert to ZooKeeper mode as Kafka's documentation describes", r.newest.dir)
	}
	return nil
}

func howToCopy(whose string) string {
	return fmt.Sprintf("copy %s and %s from the metadata.log.dir of %s into a directory on this host, "+
		"and pass that directory with --from", identityName, LogName, whose)
}

// describe fills in the fields of the plan that come from the configuration and the logs.
func (r *Recovery) describe() (err error) {
	n := r.node
	log := r.newest.log
	p := &r.Plan
	p.ClusterID = r.newest.clusterID
	p.Dynamic = log.dynamic
	p.Combined = n.isBroker
	p.Dir = n.dir
	p.Written = r.newest.origin.Written.UTC()
	p.Topics = len(log.topics)
	p.Source = r.newest.describe()
	p.Logs = lo.Map(r.sources, func(s *source, _ int) Log { return s.describe() })

	p.FormerVoters = r.newest.origin.Voters
	if !p.Dynamic {
		p.FormerVoters = n.voters
		// An earlier run may have reduced the configured voters to this controller. If so, use the original voters, which
		// that run wrote to a file beside its snapshot; see [origin].
		if r.own != nil && len(r.own.origin.Voters) > len(n.voters) {
			p.FormerVoters = r.own.origin.Voters
		}
	}
	if p.Voter, err = n.asVoter(p.FormerVoters, p.Dynamic); err != nil {
		return err
	}
	if p.Dynamic && r.own != nil && r.own.directoryID == [16]byte{} {
		return errkind.Integrity.Errorf("the %s in %s has no directory.id, which the voter of a dynamic quorum needs; "+
			"move the directory away, and pass it with --from", identityName, n.dir)
	}
	return nil
}

func (s *source) describe() Log {
	return Log{Node: s.nodeID, End: s.origin.End, Dir: s.dir, TornBytes: s.log.tornBytes}
}

func (r *Recovery) requireStoppedVoters(ctx context.Context) error {
	others := lo.Reject(r.Plan.FormerVoters, func(voter Member, _ int) bool { return voter.ID == r.node.id })
	ids, hanging := running(ctx, others)
	if len(hanging) > 0 {
		r.warn("%s accepted a connection, but did not answer within %v; a controller that is only paused or busy is "+
			"not fenced, and may restore the quorum by itself", textutil.Nodes("node", hanging), probeTimeout)
	}
	if len(ids) == 0 {
		return nil
	}

	voters := len(r.Plan.FormerVoters)
	survivors := len(ids)
	selfSurvives := len(others) < voters && r.own != nil && r.own.log.end.Offset > 0
	if selfSurvives {
		survivors++
	}
	if survivors > voters/2 {
		return errkind.Refused.Errorf("the quorum is not lost: %d of %d controllers survive, with %s running; "+
			"start this one instead", survivors, voters, textutil.Nodes("node", ids))
	}

	return errkind.Refused.Errorf("other controllers must be stopped too, but found %s running; stop each, then %s",
		textutil.Nodes("node", ids), howToCopy("each"))
}

func (r *Recovery) startListener() (err error) {
	address := r.node.bound[0].Address()
	r.socket, err = net.Listen("tcp", address)
	if errors.Is(err, syscall.EADDRINUSE) {
		return errkind.Refused.Errorf("%s is in use; stop controller %d first", address, r.node.id)
	}

	security, securityErr := r.node.secure()
	r.cannotListen = cmp.Or(err, securityErr)
	if r.cannotListen != nil {
		r.warn("running brokers cannot report their metadata: %v", r.cannotListen)
		return nil
	}

	r.listener = listen(r.socket, security, r.Plan.ClusterID)
	return nil
}

func (r *Recovery) warn(format string, args ...any) {
	r.Plan.Warnings = append(r.Plan.Warnings, fmt.Sprintf(format, args...))
}

// surveyBrokers checks that no running broker has newer metadata than Plan.Source, because such a broker would delete
// the topics that the recovered metadata lacks. The end of a broker's log is known from the listener, or from a copy in
// [Options.From]. surveyBrokers also refuses if the end of a running broker's log is unknown.
func (r *Recovery) surveyBrokers(ctx context.Context, o Options) error {
	quiet := time.After(quietPeriod)
	brokers, err := r.askBrokers(ctx, o.Client)
	if err != nil {
		return err
	}

	brokers = append(brokers, slices.Collect(maps.Values(r.newest.log.brokers))...)
	copied := lo.Map(r.sources, func(s *source, _ int) int32 { return s.nodeID })
	expected, _ := running(ctx, brokers)
	if r.listener != nil {
		limited, cancel := context.WithTimeout(ctx, o.Timeout)
		defer cancel()
		r.listener.await(limited, expected) // also wait for brokers in Options.From, whose copies may be old
		select {
		case <-quiet:
		case <-ctx.Done():
		}
	}

	reports := r.listener.heard()
	if err := r.requireNewest(reports); err != nil {
		return err
	}
	heard := slices.Sorted(maps.Keys(reports))
	if silent := lo.Without(expected, slices.Concat(heard, copied)...); len(silent) > 0 {
		return r.explainSilence(silent, o.Timeout)
	}

	p := &r.Plan
	for _, id := range heard {
		p.Logs = append(p.Logs, Log{Node: id, End: reports[id].end})
	}

	survivors := slices.Concat(copied, heard, []int32{r.node.id})
	p.Unreachable = []int32{}
	p.Racks = []string{}
	for _, member := range slices.Concat(p.FormerVoters, brokers) {
		isThisController := member.ID == r.node.id && !r.node.isBroker
		if !slices.Contains(survivors, member.ID) {
			p.Unreachable = append(p.Unreachable, member.ID)
		} else if member.Rack != "" && !isThisController {
			p.Racks = append(p.Racks, member.Rack)
		}
	}

	p.Unreachable = slices.Compact(slices.Sorted(slices.Values(p.Unreachable)))
	p.Racks = lo.Uniq(p.Racks)
	slices.Sort(p.Racks)
	return nil
}

// askTimeout bounds [Recovery.askBrokers]. Brokers take 4 s to find that there is no leader.
const askTimeout = 15 * time.Second

// askBrokers refuses if the brokers report that the quorum still has a leader. Otherwise it returns the brokers in
// their metadata, some of which may have registered after the end of the newest log.
func (r *Recovery) askBrokers(ctx context.Context, client *kafka.Client) (brokers []Member, err error) {
	if client == nil {
		return nil, nil
	}

	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	s, err := client.Overview(ctx)
	switch {
	case err != nil: // possibly all brokers are stopped, for example if they are also the controllers
		r.warn("no broker was asked whether the quorum has a leader: %v", err)
		return nil, nil
	case s.ClusterID != r.Plan.ClusterID:
		return nil, errkind.Refused.Errorf("the brokers belong to cluster %s, but %s to cluster %s; "+
			"check --bootstrap-server or --context", s.ClusterID, r.newest.dir, r.Plan.ClusterID)
	case s.Quorum != nil:
		return nil, errkind.Refused.Errorf("the quorum is not lost: controller %d leads it; start this controller instead",
			s.Quorum.Leader)
	case s.QuorumCommits:
		return nil, errkind.Refused.Errorf("the quorum is not lost: the brokers still receive new metadata; " +
			"start this controller instead")
	case !s.NoController:
		r.warn("the brokers did not report whether the quorum has a leader: %s", textutil.JoinAnd(s.Missing))
	}

	// Refuse only if no broker runs the full patch. If some brokers do, a rolling upgrade may be under way, and the
	// operator cannot finish it until the quorum is recovered.
	client.ReadStates(ctx, s)
	if len(s.FullPatchBrokers()) == 0 && slices.ContainsFunc(lo.Values(s.States), kafka.BrokerState.LacksFullPatch) {
		return nil, errkind.Refused.Errorf("this needs the full profile of the patch, which 'observer-patch apply "+
			"--profile full' builds; without it, restart a majority of "+
			"the controllers on their own disks, as %s says", advice.Step{Kind: advice.HelpRunbook})
	}

	for _, b := range s.Brokers {
		endpoint := Endpoint{Host: b.Host, Port: uint16(b.Port)}
		brokers = append(brokers, Member{ID: b.ID, Rack: b.Rack, Endpoints: []Endpoint{endpoint}})
	}
	return brokers, nil
}

// StaleError reports that a running node has newer metadata than every log on this host.
type StaleError struct {
	Newest Log
	Source Log
}

func (e *StaleError) Error() string {
	return fmt.Sprintf("node %d has newer metadata (%s) than %s (%s), and would delete its newer topics; %s",
		e.Newest.Node, e.Newest.End, e.Source.Dir, e.Source.End, howToCopy(textutil.Nodes("node", []int32{e.Newest.Node})))
}

func (r *Recovery) requireNewest(reports map[int32]report) error {
	newest := r.Plan.Source
	for _, id := range slices.Sorted(maps.Keys(reports)) {
		if end := reports[id].end; end.Compare(newest.End) > 0 {
			newest = Log{Node: id, End: end}
		}
	}
	if newest != r.Plan.Source {
		return errkind.Refused.Wrap(&StaleError{Newest: newest, Source: r.Plan.Source})
	}
	return nil
}

func (r *Recovery) explainSilence(brokers []int32, waited time.Duration) error {
	if r.cannotListen != nil {
		return errkind.Refused.Errorf("running %s may have newer metadata, and cannot report it (%v); %s",
			textutil.Brokers(brokers), r.cannotListen, howToCopy("each"))
	}
	return errkind.Refused.Errorf("running %s did not ask %s for metadata within %v: either the quorum has a leader, "+
		"or the brokers do not know or cannot reach this address. If neither is the case, %s",
		textutil.Brokers(brokers), r.Plan.Voter.Endpoints[0].Address(), waited, howToCopy("each"))
}

// start chooses the epoch, offset and producer ID of the recovered cluster. They exceed those of every surviving node.
func (r *Recovery) start(now time.Time) (Start, error) {
	var epoch int32
	for _, s := range r.sources {
		epoch = max(epoch, s.quorumEpoch, s.log.end.Epoch)
	}
	for _, report := range r.listener.heard() {
		epoch = max(epoch, report.quorumEpoch)
	}
	return chooseStart(r.newest.log, epoch, now)
}
