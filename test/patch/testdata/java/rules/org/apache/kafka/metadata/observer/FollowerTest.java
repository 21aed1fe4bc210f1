package org.apache.kafka.metadata.observer;

import org.apache.kafka.metadata.observer.ObserverTruncationGuard.Truncation;
import org.junit.jupiter.api.Test;

import java.util.HashMap;
import java.util.List;
import java.util.Map;

import static org.junit.jupiter.api.Assertions.assertEquals;

/** What a failover needs from the replicas of the site that returns. */
class FollowerTest {
    private static final int FULL = 2;
    private static final int OBSERVER = 3;

    private final ObserverTruncationGuard follower = new ObserverTruncationGuard();

    private static ObserverRoles roles(Map<String, String> settings) {
        Map<String, String> configs = new HashMap<>(settings);
        configs.put("observer.broker.ids", String.valueOf(OBSERVER));
        var topic = new ObserverConfig(configs, Map.of()).forTopic("t");
        return new ObserverRoles(topic, List.of(1, FULL, OBSERVER), List.of(), List.of());
    }

    @Test
    void duringARecoveryAFullReplicaSavesWhatItsCheckpointMissed() {
        ObserverRoles recovering = roles(Map.of("observer.note.recovery.0", "{}"));
        follower.onPartitionState(5, true, false);
        assertEquals(Truncation.DISCARD, follower.onDivergence(roles(Map.of()), FULL, false, 2, false, false));
        assertEquals(Truncation.SAVE, follower.onDivergence(recovering, FULL, false, 2, false, false));
        follower.onPartitionState(6, true, false);
        assertEquals(Truncation.DISCARD, follower.onDivergence(recovering, FULL, false, 5, false, false));
    }
}
