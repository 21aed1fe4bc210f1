package watch

import (
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	"github.com/samber/lo"

	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/cluster/status"
)

const prefix = "observer_patch_"

func gauge(name, help string, labels ...string) *prometheus.Desc {
	return prometheus.NewDesc(prefix+name, help, labels, nil)
}

// Gauges about the watcher.
var (
	upGauge       = gauge("up", "Whether the last scan succeeded and is recent. If 0, all cluster series are absent.")
	lastSuccess   = gauge("last_success_timestamp_seconds", "End of the last successful scan, or 0.")
	scanDuration  = gauge("scan_duration_seconds", "Duration of the last scan.")
	auditWritable = gauge("audit_log_writable", "Whether the audit log can be written. If 0, watch does not act.")
	unauthorized  = gauge("missing_permissions", "ACLs that --promote or --protect needs, and that watch lacks.")
	promotions    = gauge("promotions", "Promotion policies that watch has turned on, and not yet restored.")
)

// Gauges about the cluster.
var (
	verdict         = gauge("verdict", "1 for the verdict of 'observerctl status', 0 for the others.", "verdict")
	finding         = gauge("finding", "1 for each current finding of 'observerctl status'.", "id", "severity")
	scanComplete    = gauge("scan_complete", "Whether the last scan could read everything.")
	partitions      = gauge("partitions", "Partitions by their availability for acks=all.", "state")
	underReplicated = gauge("under_replicated_partitions", "Partitions with a full replica outside the ISR.")
	protection      = gauge("protection_partitions", "Partitions by their coverage with observers.", "state")
	drift           = gauge("drift_partitions", "Partitions that differ from the stored layout.", "state")
	lagRecords      = gauge("observer_lag_records", "Lag of the best remote copy of the worst partition, in offsets.")
	lagSeconds      = gauge("observer_lag_seconds", "Proven upper bound on the RPO. Absent if there is none.")
	lagEstimate     = gauge("observer_lag_estimated_seconds", "The RPO by record timestamps, while there is no bound.")
	brokerUp        = gauge("broker_up", "Whether the broker is unfenced and responds.", "broker", "rack")
	replicas        = gauge("replicas", "Replicas by role and condition.", "broker", "role", "condition")
	savedBytes      = gauge("saved_bytes", "Size of the records that the broker has saved before a truncation.", "broker")
	unsettledBytes  = gauge("unsettled_saved_bytes", "Saved records that are neither exported nor written off.", "broker")
	recoveryOpen    = gauge("recovery_open", "Whether a failover or a loss of records has left something to do.")
	quorumAvailable = gauge("quorum_available", "Whether there is an active KRaft controller.")
	quorumVoters    = gauge("quorum_voters", "KRaft controllers.", "state")
	spareVoters     = gauge("quorum_spare_voters", "Further controllers that can fail without loss of the quorum.")
	rackTolerance   = gauge("quorum_rack_tolerance", "Racks, whichever they are, that the quorum can lose.")

	partitionWritable = gauge("partition_writable", "Whether the partition accepts writes with acks=all.",
		"topic", "partition")
	partitionLag = gauge("partition_observer_lag_records", "Lag of one observer, in offsets.",
		"topic", "partition", "broker")
)

// Metrics serves the result of the last scan to Prometheus. A value that is unknown or stale has no series.
type Metrics struct {
	http.Handler
	options        Options
	scans, actions *prometheus.CounterVec

	mu               sync.Mutex
	cluster, journal series
	permissions      series
	succeeded        time.Time
	duration         time.Duration
}

func newMetrics(o Options) *Metrics {
	counter := func(name, help string, labels ...string) *prometheus.CounterVec {
		return prometheus.NewCounterVec(prometheus.CounterOpts{Name: prefix + name, Help: help}, labels)
	}

	m := &Metrics{
		options: o,
		scans:   counter("scans_total", "Scans of the cluster.", "result"),
		actions: counter("actions_total", "Attempts to promote, demote or protect.", "action", "result"),
	}

	// Create the counters at zero, because Prometheus's increase() misses the first increment of a new series.
	for _, result := range []string{"success", "failure"} {
		m.scans.WithLabelValues(result)
		for _, v := range []verb{promote, demote, protect} {
			m.actions.WithLabelValues(string(v), result)
		}
	}

	registry := prometheus.NewRegistry()
	registry.MustRegister(m, m.scans, m.actions,
		collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	m.Handler = promhttp.HandlerFor(registry, promhttp.HandlerOpts{})
	return m
}

// Describe implements [prometheus.Collector]. It describes nothing, because the set of metrics varies.
func (*Metrics) Describe(chan<- *prometheus.Desc) {}

// Collect implements [prometheus.Collector].
func (m *Metrics) Collect(out chan<- prometheus.Metric) {
	m.mu.Lock()
	defer m.mu.Unlock()
	all := slices.Concat(m.journal, m.permissions)
	maxAge := m.options.Interval + m.options.Timeout + recheckDelay
	up := m.cluster != nil && time.Since(m.succeeded) <= maxAge
	if up {
		all = append(all, m.cluster...)
	}

	all.flag(upGauge, up)
	all.add(lastSuccess, float64(max(0, m.succeeded.Unix())))
	all.add(scanDuration, m.duration.Seconds())
	for _, metric := range all {
		out <- metric
	}
}

func (m *Metrics) recordScan(start time.Time, s *kafka.Snapshot, r *status.Report) {
	var all series
	all.addReport(s, r)
	all.addQuorum(s, r.Quorum)
	all.addBrokers(s)
	if operate.CheckPatch(s) == nil {
		all.addRoles(s, r)
	}
	all.addRecovery(s, m.options.Status.Extension(s).Unfinished)
	if m.options.PartitionMetrics {
		all.addPartitions(s)
	}

	m.scans.WithLabelValues("success").Inc()
	m.mu.Lock()
	defer m.mu.Unlock()

	m.cluster = all
	m.succeeded = time.Now()
	m.duration = time.Since(start)
}

func (m *Metrics) recordFailure(start time.Time) {
	m.scans.WithLabelValues("failure").Inc()
	m.mu.Lock()
	defer m.mu.Unlock()
	m.cluster = nil
	m.duration = time.Since(start)
}

func (m *Metrics) recordAction(v verb, err error) {
	result := "success"
	if err != nil {
		result = "failure"
	}
	m.actions.WithLabelValues(string(v), result).Inc()
}

func (m *Metrics) recordJournal(writable bool, promoted int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.journal = nil
	m.journal.flag(auditWritable, writable)
	m.journal.count(promotions, promoted)
}

func (m *Metrics) recordPermissions(missing int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.permissions = nil
	m.permissions.count(unauthorized, missing)
}

// series is a list of gauge values.
type series []prometheus.Metric

func (all *series) add(desc *prometheus.Desc, value float64, labels ...string) {
	*all = append(*all, prometheus.MustNewConstMetric(desc, prometheus.GaugeValue, value, labels...))
}

func (all *series) count(desc *prometheus.Desc, n int, labels ...string) {
	all.add(desc, float64(n), labels...)
}

func (all *series) flag(desc *prometheus.Desc, set bool, labels ...string) {
	if set {
		all.add(desc, 1, labels...)
	} else {
		all.add(desc, 0, labels...)
	}
}

func (all *series) addReport(s *kafka.Snapshot, r *status.Report) {
	for _, v := range status.Verdicts {
		all.flag(verdict, r.Verdict == v, string(v))
	}

	for _, f := range r.Findings {
		all.flag(finding, true, string(f.ID), string(f.Severity))
	}

	unresponsive := slices.ContainsFunc(s.Brokers, func(b kafka.Broker) bool { return b.Unresponsive })
	all.flag(scanComplete, len(r.Findings.With(status.Unknown)) == 0 && !unresponsive)
	all.count(partitions, r.Writable, "writable")
	all.count(partitions, r.BelowMinISR, "below_min_isr")
	all.count(partitions, r.Leaderless, "leaderless")
	all.count(partitions, r.Refused.MaxLag, "max_lag_exceeded")
	all.count(partitions, r.Refused.Lease, "lease_expired")
	availability := health.AvailabilityOf(s)
	all.count(partitions, availability.Failing-r.BelowMinISR-r.Leaderless-r.Refused.Total(), "unresponsive")
	all.count(partitions, availability.Unknown, "unknown")
	all.count(protection, r.Protection.Protected, "protected")
	all.count(protection, r.Protection.Impaired, "impaired")
	all.count(protection, r.Protection.Unprotected, "unprotected")
	all.count(protection, r.Protection.Exempt, "exempt")
	all.count(protection, r.Protection.Unknown, "unknown")
	if r.Drift != nil {
		all.count(drift, r.Drift.Short, "short")
		all.count(drift, r.Drift.Misplaced, "misplaced")
	}

	lag := r.ObserverLag
	if lag.MaxRecords.Known {
		all.add(lagRecords, float64(lag.MaxRecords.Value))
	}
	if lag.MaxMs.Known {
		all.add(lagSeconds, float64(lag.MaxMs.Value)/1000)
	}
	if lag.EstimatedMs.Known {
		all.add(lagEstimate, float64(lag.EstimatedMs.Value)/1000)
	}
}

func (all *series) addQuorum(s *kafka.Snapshot, q status.Quorum) {
	if q.State == status.QuorumAvailable || q.State == status.QuorumLost {
		all.flag(quorumAvailable, q.State == status.QuorumAvailable)
	}

	if q.State == status.QuorumAvailable {
		online := len(s.Quorum.Alive())
		all.count(quorumVoters, online, "online")
		all.count(quorumVoters, len(s.Quorum.Voters)-online, "offline")
		all.count(spareVoters, health.SpareVoters(s.Quorum))
	}

	if q.SurvivesRacks.Known {
		all.count(rackTolerance, q.SurvivesRacks.Value)
	}
}

func (all *series) addBrokers(s *kafka.Snapshot) {
	for _, b := range s.Brokers {
		all.flag(brokerUp, b.Alive && !b.Unresponsive, label(b.ID), strings.ToValidUTF8(b.Rack, "?"))
		if reported := s.States[b.ID]; reported.Reported() {
			all.add(savedBytes, sizeOf(reported.Saved), label(b.ID))
		}
	}
}

// addRoles adds the series that distinguish observers from full replicas.
func (all *series) addRoles(s *kafka.Snapshot, r *status.Report) {
	type group struct {
		broker    int32
		observer  bool
		condition health.Condition
	}

	counts := map[group]int{}
	for p := range health.Partitions(s) {
		for _, b := range p.Replicas {
			counts[group{b, p.IsObserver(b), p.Replica(b).Condition}]++
		}
	}

	all.count(underReplicated, r.UnderReplicated)
	for _, b := range s.Brokers {
		for _, c := range health.Conditions {
			condition := strings.ReplaceAll(string(c), " ", "_")
			all.count(replicas, counts[group{b.ID, true, c}], label(b.ID), "observer", condition)
			all.count(replicas, counts[group{b.ID, false, c}], label(b.ID), "full", condition)
		}
	}
}

// addRecovery adds the series about an unfinished recovery, and about the files to which brokers have saved diverged
// records. Such a file is "unsettled" until the operator has exported it or written it off.
func (all *series) addRecovery(s *kafka.Snapshot, recovery status.Unfinished) {
	// The recovery state is stored in the dynamic configuration, and only brokers with the full patch return its values.
	// Add no series if the state cannot be read.
	if len(s.FullPatchBrokers()) == 0 || s.Observers.Unknown {
		return
	}

	all.flag(recoveryOpen, recovery.IsOpen || recovery.Err != nil)
	if recovery.Err != nil {
		return
	}

	for id, reported := range s.States {
		if reported.Reported() {
			all.add(unsettledBytes, sizeOf(recovery.Saved[id]), label(id))
		}
	}
}

func sizeOf(saved []kafka.SavedRecords) float64 {
	return float64(lo.SumBy(saved, func(r kafka.SavedRecords) int64 { return r.Bytes }))
}

func (all *series) addPartitions(s *kafka.Snapshot) {
	for p := range health.Partitions(s) {
		if fail := p.WritesFail(); fail || !p.WritesUnknown() {
			all.flag(partitionWritable, !fail, p.Topic.Name, label(p.ID))
		}
		for _, b := range p.Replicas {
			if lag := p.Replica(b).Lag; lag.Known && p.IsObserver(b) {
				all.add(partitionLag, float64(lag.Value), p.Topic.Name, label(p.ID), label(b))
			}
		}
	}
}

func label(id int32) string { return strconv.Itoa(int(id)) }
