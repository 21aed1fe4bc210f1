# The layers that the full profile adds to those of ../series.yaml. A hunk or a class with the same name as one of the
# default profile takes its place.

layers:
- name: configuration
  subject: Configure observers by rack and by topic
  message: |
    Accept racks in the observer list, the settings of the later commits,
    and overrides of each setting for a topic. Let the later commits register
    more state for DescribeConfigs.

    Overrides for a topic are cluster defaults too. An unpatched controller
    would reject every change to a topic with an unknown config, which would
    prevent a rollback.
  classes: [ObserverConfig, ObserverReplicas, ObserverSettings, ObserverNotes, ObserverReleases, ObserverState]
  hooks: [config, config-cache, config-describe, config-static, state-registry, zk-config]

- name: promotion
  subject: Promote an observer for each rack that has left the ISR
  message: |
    In a stretched cluster, the first observer that restores the size of the
    ISR may be in the leader's own rack. While observer.promotion asks for
    observers, also admit one whose rack has a full replica, but no member
    of the ISR.
  classes: [ObserverPromotion]
  hooks: [isr-rules]

- name: placement
  subject: Place full replicas first, and observers last
  message: |
    A new partition gets no observer while there are enough other brokers.
    Run the placer once on the brokers of each kind instead. observer.count
    divides the replication factor between the two, and an added partition
    gets as many observers as the topic's first one.
  classes: [ObserverPlacement]
  hooks: [placement]

- name: reads
  subject: Let a caught-up observer serve consumers, and fetch unthrottled
  message: |
    Replication throttles and the choice of a read replica take "outside the
    ISR" to mean "behind". An observer that keeps up is now exempt from
    throttles, and may serve consumers in its rack (KIP-392).
  hooks: [throttle, read-replica]

- name: truncation-guard
  subject: Save the records that the leader has lost
  message: |
    After a power loss, a disk replacement or an unclean election, a leader
    can lack acknowledged records. So far, a replica stops if it knows that
    they were committed. Replace that guard with one that saves the records.

    Before a replica truncates records that may have been acknowledged, it
    now saves them as files in its log directory. An observer that would
    truncate below its high watermark also keeps its log and stops fetching,
    so that an operator can still elect it. So does every replica while an
    observer is in the ISR, unless a recovery is open. Alternatively, the
    operator approves the truncation with observer.release.N. The replica
    then truncates the saved records and resumes fetching. An observer that
    has stopped fetching redirects its consumers to the leader.

    An ordinary change of leader also leaves records that the new leader
    lacks. To recognize them, leaders send a random id in a tagged field of
    their fetch responses. A cleanly elected leader keeps the id if it has
    caught up with its predecessor since its own start. If the id has not
    changed, the records were never committed, and no loss is reported.

    A failover records the offset at which each surviving log ends. An
    observer with older records beyond that offset always stops, regardless
    of its high watermark and of retention or compaction on the leader. If a
    log has lost only its first leader epochs in a crash, the broker now
    rebuilds those too.

    A failover turns observers into full replicas before it elects one. An
    old leader could return with an empty disk at that moment. Until the
    election, they therefore also stop instead of truncating below that offset.

    observer.saved.max.bytes and the free space limit the saved files. A
    replica that cannot save keeps its log and tries again, provided that
    its partition has observers or a recovery is in progress. Leadership
    changes need the fetcher's lock, so the guard sends no requests while
    holding it. It waits for a file copy under the lock only if postponing
    the truncation could hide the divergence.
  classes: [ObserverTruncationGuard, ObserverSavedRecords, ObserverFailovers, ObserverLineage]
  hooks: [truncation-guard, epoch-ends, succession, divergence, salvage, salvage-wait, release, guard-state,
    read-stopped, failover-offset, restore-epochs, lineage, lineage-fetch, lineage-report, lineage-session,
    lineage-truncate]

- name: lease
  subject: Bound the lag of remote copies, and fence leaders by a lease
  message: |
    A failover to observers loses what they have not fetched, and a leader
    that is only cut off goes on acknowledging writes. Add two settings that
    trade availability for a limit on that loss. Both are off by default.

    With observer.max.lag.ms, a leader rejects acks=all writes while all
    replicas that would survive the loss of its site lag by more than that
    time. With observer.lease.ms, it stops accepting and committing writes
    once it has lost contact with both the controllers and at least one
    replica on an unfenced broker. An outage of only the controllers
    therefore does not stop writes.

    The surviving site cannot rely on a lease unless it knows that the lost
    brokers had applied it. While either setting is enabled, brokers now
    exchange the metadata offsets that they have applied, in a tagged field
    of replica fetches. A replica of a leaderless partition reports when the
    lease ends, and which brokers have not confirmed it. The same field
    passes the lag of remote replicas on to future leaders.

    An isolated broker would keep advertising itself as the leader, so
    clients that reach it would never find the new one. It now reports
    coordinators and the leaders of topics with a lease as unavailable, and
    disconnects a client that asks twice.
  classes:
  - ObserverWriteGate
  - ObserverFollowers
  - ObserverLeaseClock
  - ObserverFencing
  - ObserverLeaseTerms
  - ObserverGossip
  - ObserverIsolation
  hooks:
  - write-gate
  - write-gate-epoch
  - write-gate-fetch
  - write-gate-state
  - lease-clock
  - lease-commit
  - lease-pending
  - fencing
  - gossip
  - lease-terms
  - lease-terms-config
  - lease-terms-assignment
  - isolation
  - isolation-metadata
  - isolation-read
  - reassignment-add
  - zk-reassignment

- name: hold
  subject: Hold clients while a failover repairs their state
  message: |
    After an unclean election, open transactions may lack records, and
    consumer groups may be beyond the end of the log. Clients are retrying
    at that moment, so they reach the new leaders before any tool can
    repair them. A producer then commits half a transaction, and a consumer
    reads new records that it reads again after its group is rewound.

    Let the tool list partitions, transactional ids and groups in cluster
    defaults before it elects. Their producers and new members get the
    errors of a loading coordinator, and their consumers find no records.
    Writes outside transactions are not held. The hold expires after two
    minutes unless the tool renews it. For another eight minutes, a repaired
    group rejects commits without a member id until a member has joined.

    A coordinator that has lost records does not know its producers' latest
    epochs. InitProducerId for a held id therefore skips to the last epoch,
    and so does the timeout of a held transaction.

    The tool lowers min.insync.replicas only after the elections, because
    that clears the ELR. During a recovery, leaders therefore advance their
    high watermarks without waiting for a write or a fetch.
  classes: [ObserverHold]
  hooks: [hold, hold-config, hold-fence, hold-fenced-error, hold-fetch, hold-markers, hold-timeout, zk-hold-config,
    recovery-commit]
