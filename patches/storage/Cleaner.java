// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
// Hunks for upstream's Cleaner.java; see anchors/Cleaner.yaml.

// region epoch-starts/declare: the last leader epoch that this pass over a log has read
private int lastLeaderEpoch;

private boolean startsLeaderEpoch(RecordBatch batch) {
    if (batch.partitionLeaderEpoch() <= lastLeaderEpoch) return false;
    lastLeaderEpoch = batch.partitionLeaderEpoch();
    return true;
}

// endregion

// region epoch-starts/reset: every pass begins at the start of the log
lastLeaderEpoch = 0;
// endregion

// region epoch-starts: keep an empty batch where an epoch starts, or a copy of this log could not reveal a fork there
startsLeaderEpoch(batch) || UPSTREAM
// endregion

// region abort-markers/declare: a replica that missed such a marker would take the producer's next commit for it
/** The broker sets this, because this module cannot read the observer list. */
public static volatile java.util.function.BooleanSupplier hasObserverList = () -> false;

private static boolean isRecentAbort(RecordBatch batch, long nowMs) {
    if (!batch.isControlBatch() || nowMs - batch.maxTimestamp() > java.time.Duration.ofDays(365).toMillis()) return false;
    java.util.Iterator<Record> markers = batch.iterator();
    return markers.hasNext() && org.apache.kafka.common.record.internal.ControlRecordType.ABORT ==
        org.apache.kafka.common.record.internal.ControlRecordType.parse(markers.next().key());
}

// endregion

// region abort-markers: that replica would publish the aborted records, and compact committed ones away in their favor
UPSTREAM && !(isRecentAbort(batch, this.currentTime) && hasObserverList.getAsBoolean())
// endregion
