package org.apache.kafka.metadata.observer;

import org.apache.kafka.metadata.observer.ObserverFollower.Truncation;
import org.junit.jupiter.api.Test;

import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.OptionalLong;

import static org.junit.jupiter.api.Assertions.assertEquals;

/** What a failover needs from the replicas of the surviving site, and of the one that returns. */
class FollowerTest {
    private static final int FULL = 2;
    private static final int OBSERVER = 3;

    private final ObserverFollower follower = new ObserverFollower();

    private static ObserverRoles roles(Map<String, String> settings) {
        Map<String, String> configs = new HashMap<>(settings);
        configs.put("observer.broker.ids", String.valueOf(OBSERVER));
        return new ObserverConfig(configs, Map.of()).forTopic("t").roles(List.of(1, FULL, OBSERVER), List.of(), List.of());
    }

    private static ObserverRoles lease(int ms) {
        return roles(Map.of("observer.lease.ms", String.valueOf(ms)));
    }

    /** Fetches at 1 s, and learns at 10 s that the leader is gone. */
    private void loseLeader(ObserverRoles roles, int brokerId) {
        follower.onPartitionState(0, true, false, 0);
        follower.onFetched(roles, brokerId, 1000);
        assertEquals(OptionalLong.empty(), follower.remainingLeaseMs(roles, 60_000), "it has a leader");
        follower.onPartitionState(1, false, false, 10_000);
    }

    @Test
    void theLeaseRunsFromTheLossOfTheLeader() {
        loseLeader(lease(9000), OBSERVER);
        assertEquals(OptionalLong.of(9500), follower.remainingLeaseMs(lease(9000), 10_000));
        assertEquals(OptionalLong.of(0), follower.remainingLeaseMs(lease(9000), 60_000));
    }

    @Test
    void aLaterSettingNeverShortensTheWait() {
        loseLeader(lease(9000), OBSERVER);
        assertEquals(OptionalLong.of(9500), follower.remainingLeaseMs(lease(1000), 10_000));
        assertEquals(OptionalLong.of(20_500), follower.remainingLeaseMs(lease(20_000), 10_000));
        assertEquals(OptionalLong.empty(), follower.remainingLeaseMs(lease(-1), 60_000));
    }

    @Test
    void aLeaseThatIsSetAfterTheLastFetchFencesNobody() {
        loseLeader(lease(-1), OBSERVER);
        assertEquals(OptionalLong.empty(), follower.remainingLeaseMs(lease(9000), 60_000));
    }

    @Test
    void aFullReplicaRenewsNoLease() {
        loseLeader(lease(9000), FULL);
        assertEquals(OptionalLong.empty(), follower.remainingLeaseMs(lease(9000), 60_000));
    }

    @Test
    void duringARecoveryAFullReplicaSavesWhatItsCheckpointMissed() {
        ObserverRoles recovering = roles(Map.of("observer.note.recovery.0", "{}"));
        follower.onPartitionState(5, true, false, 0);
        assertEquals(Truncation.DISCARD, follower.onDivergence(roles(Map.of()), FULL, false, 2, false, () -> false));
        assertEquals(Truncation.SAVE, follower.onDivergence(recovering, FULL, false, 2, false, () -> false));
        follower.onPartitionState(6, true, false, 0);
        assertEquals(Truncation.DISCARD, follower.onDivergence(recovering, FULL, false, 5, false, () -> false));
    }
}
