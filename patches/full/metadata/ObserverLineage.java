// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
package org.apache.kafka.metadata.observer;

import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.message.FetchResponseData.PartitionData;
import org.apache.kafka.common.protocol.ApiKeys;
import org.apache.kafka.common.protocol.types.RawTaggedField;
import org.apache.kafka.common.requests.AbstractRequest;
import org.apache.kafka.common.requests.FetchRequest;

import java.nio.ByteBuffer;
import java.util.function.IntToLongFunction;

/**
 * Tracks whether each leader of a partition has received all committed records from its predecessor. A sequence of such
 * leaders is a "lineage". If a replica has fetched records from a lineage, and a later leader of the same lineage lacks
 * them, they were never committed.
 *
 * <p>Clean elections do not prove this. With ZooKeeper, for example:
 * <ol>
 * <li>Broker 1 is alone in the ISR, and commits a record. An observer fetches it, and is then cut off.
 * <li>Broker 1 loses the record in a power failure. It is the controller too, so it returns in the same leader epoch.
 * <li>Broker 2, which has been running all the time, copies that log, joins the ISR, and is elected cleanly.
 * </ol>
 *
 * <p>A lineage therefore has a random id, which exists only in memory. The leader sends it to its followers in a tagged
 * field (KIP-482) of each partition in a fetch response. A follower that has caught up keeps the id if it is elected
 * cleanly. Any other leader starts a new lineage, as broker 1 does in step 2.
 */
public final class ObserverLineage {
    /** What the lineage says about local records that the leader lacks. */
    public enum Verdict {
        UNCOMMITTED,
        /** The records may be from an earlier lineage than the leader's. */
        POSSIBLY_LOST,
        /** The leader has sent no report, for example because it is unpatched. */
        UNKNOWN
    }

    /** How a broker has become the leader. */
    public enum Election {
        /** The partition was just created, so that no earlier process can have led it. */
        CREATION,
        CLEAN,
        POSSIBLY_UNCLEAN
    }

    /** The content of the tagged field. */
    public static final class Report {
        private final long id;
        /** The leader has every record that was committed in a leader epoch after this one. */
        private final int afterEpoch;
        private final int leaderEpoch;
        /** A follower whose log reaches this offset has all committed records. */
        private final long requiredOffset;

        private Report(long id, int afterEpoch, int leaderEpoch, long requiredOffset) {
            this.id = id;
            this.afterEpoch = afterEpoch;
            this.leaderEpoch = leaderEpoch;
            this.requiredOffset = requiredOffset;
        }
    }

    /** The first version of the fetch response that can carry tagged fields. */
    public static final short FIRST_FETCH_VERSION = 12;
    /** Far above Kafka's own tags, which start at 0. Use a new tag whenever the fields of Report change. */
    private static final int TAG = 0x0B5F;
    private static final int REPORT_BYTES = 2 * Long.BYTES + 2 * Integer.BYTES;
    private static final int NONE = -1;

    /** The lineage that has supplied the local log from sourceOffset on, or null if that is unknown. */
    private Report source;
    private long sourceOffset;
    /** The report for the last epoch in which this broker was the leader, or null. */
    private Report led;
    /**
     * Whether this replica has caught up with the process from which it fetches. It then has all committed records of
     * the source whenever it is in the ISR, because only that process can have added it.
     */
    private boolean hasCaughtUp;
    /** The last partition epoch in which this replica was in the ISR with all committed records of the source. */
    private int completeEpoch = NONE;

    private boolean leads;
    private int leaderId = NONE;
    private int leaderEpoch = NONE;
    /** The leader has been the same broker since this leader epoch. */
    private int leaderSinceEpoch;

    /** Call when this broker starts to lead in a new leader epoch, in which its log ends at startOffset. */
    public synchronized void onLeader(int newEpoch, int partitionEpoch, Election election, long startOffset) {
        if (election == Election.CLEAN && isCompleteIfInIsr(partitionEpoch)) {
            led = new Report(source.id, source.afterEpoch, newEpoch, startOffset);
        } else {
            // An earlier process of this broker may have committed records in the same epoch.
            int afterEpoch = election == Election.CREATION ? NONE : newEpoch;
            led = new Report(Uuid.randomUuid().getLeastSignificantBits(), afterEpoch, newEpoch, startOffset);
            sourceOffset = startOffset;
        }
        source = led;
        hasCaughtUp = true;
        leads = true;
        leaderId = NONE;
        leaderEpoch = newEpoch;
    }

    /** Call on every partition state change in which this broker is a follower. */
    public synchronized void onFollower(int newLeaderId, int newEpoch, int partitionEpoch, boolean isInIsr) {
        completeEpoch = isInIsr && isCompleteIfInIsr(partitionEpoch) ? partitionEpoch : NONE;
        if (newLeaderId != leaderId || newEpoch > leaderEpoch + 1) {
            hasCaughtUp = false;
            leaderSinceEpoch = newEpoch;
        }
        leads = false;
        leaderId = newLeaderId;
        leaderEpoch = newEpoch;
    }

    /** Leaving the ISR, and rejoining it under a leader of another lineage, would take two partition epochs. */
    private boolean isCompleteIfInIsr(int partitionEpoch) {
        return hasCaughtUp || completeEpoch != NONE && partitionEpoch <= completeEpoch + 1;
    }

    /**
     * Call before sending the first request of a fetch session. The leader may have restarted, and may add this replica
     * to the ISR even if the response, which reports the new lineage, never arrives.
     */
    public synchronized void onNewSession() {
        if (!leads) hasCaughtUp = false;
    }

    /** Call after appending the records of a response, which may have none. The report may be null. */
    public synchronized void onFetched(Report report, long fetchOffset, long logEndOffset) {
        if (report == null || !isSource(report)) {
            markIncomplete();
            source = report;
            sourceOffset = fetchOffset;
        }
        if (report != null && report.leaderEpoch >= leaderSinceEpoch && logEndOffset >= report.requiredOffset) {
            hasCaughtUp = true;
        }
    }

    /** Call before removing records from the end of the log. */
    public synchronized void markIncomplete() {
        hasCaughtUp = false;
        completeEpoch = NONE;
    }

    /**
     * Judges the local records at and after the offset "from", which the leader lacks.
     *
     * @param leader the report in the response that has revealed the divergence, or null
     * @param endOfEpoch returns the offset at which the local records of a leader epoch and of all earlier ones end, or
     *     Long.MAX_VALUE. This is the only evidence of a replica that has restarted, and thus forgotten its source.
     */
    public synchronized Verdict judge(Report leader, long from, IntToLongFunction endOfEpoch) {
        if (leader == null) return Verdict.UNKNOWN;
        boolean isInLineage = isSource(leader) && from >= sourceOffset
            || leader.afterEpoch == NONE
            || from >= endOfEpoch.applyAsLong(leader.afterEpoch);
        return isInLineage ? Verdict.UNCOMMITTED : Verdict.POSSIBLY_LOST;
    }

    private boolean isSource(Report report) {
        return source != null && source.id == report.id;
    }

    /** Adds the report to a response for a follower. This broker may have resigned since it read the records. */
    public synchronized void report(PartitionData response, long highWatermark) {
        if (led == null) return;
        // The high watermark of a new leader can be lower than its predecessor's.
        long requiredOffset = leads ? Math.max(highWatermark, led.requiredOffset) : Long.MAX_VALUE;
        ByteBuffer bytes = ByteBuffer.allocate(REPORT_BYTES)
            .putLong(led.id).putInt(led.afterEpoch).putInt(led.leaderEpoch).putLong(requiredOffset);
        response.unknownTaggedFields().add(new RawTaggedField(TAG, bytes.array()));
    }

    /** Returns null if the response has no report. */
    public static Report reportIn(PartitionData response) {
        for (RawTaggedField field : response.unknownTaggedFields()) {
            if (field.tag() == TAG && field.size() == REPORT_BYTES) {
                ByteBuffer bytes = ByteBuffer.wrap(field.data());
                return new Report(bytes.getLong(), bytes.getInt(), bytes.getInt(), bytes.getLong());
            }
        }
        return null;
    }

    /**
     * Returns a builder that runs the callback if its request starts a fetch session. Kafka builds a request only once
     * it has a connection, so attempts to reach a crashed leader do not count.
     */
    public static AbstractRequest.Builder<FetchRequest> watchSessions(AbstractRequest.Builder<FetchRequest> fetch,
                                                                      Runnable onNewSession) {
        return new AbstractRequest.Builder<FetchRequest>(ApiKeys.FETCH, fetch.oldestAllowedVersion(),
            fetch.latestAllowedVersion()) {
            @Override
            public FetchRequest build(short version) {
                FetchRequest request = fetch.build(version);
                if (request.metadata().isFull()) onNewSession.run();
                return request;
            }
        };
    }
}
