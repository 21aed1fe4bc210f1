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
