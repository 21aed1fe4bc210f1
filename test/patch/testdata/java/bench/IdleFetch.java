/*
 * Copyright the observer-patch authors.
 * SPDX-License-Identifier: Apache-2.0
 */
package bench;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;

import kafka.cluster.AbstractPartitionTest;
import kafka.cluster.DelayedOperations;
import kafka.cluster.Partition;
import kafka.server.metadata.KRaftMetadataCache;

import org.apache.kafka.common.compress.Compression;
import org.apache.kafka.common.record.MemoryRecords;
import org.apache.kafka.common.record.SimpleRecord;
import org.apache.kafka.common.requests.FetchRequest;
import org.apache.kafka.common.requests.LeaderAndIsrRequest;
import org.apache.kafka.server.common.KRaftVersion;
import org.apache.kafka.server.common.RequestLocal;
import org.apache.kafka.server.storage.log.FetchIsolation;
import org.apache.kafka.server.storage.log.FetchParams;
import org.apache.kafka.storage.internals.log.AppendOrigin;
import org.apache.kafka.storage.internals.log.VerificationGuard;

import org.openjdk.jmh.annotations.Benchmark;
import org.openjdk.jmh.annotations.BenchmarkMode;
import org.openjdk.jmh.annotations.Fork;
import org.openjdk.jmh.annotations.Measurement;
import org.openjdk.jmh.annotations.Mode;
import org.openjdk.jmh.annotations.OutputTimeUnit;
import org.openjdk.jmh.annotations.Param;
import org.openjdk.jmh.annotations.Scope;
import org.openjdk.jmh.annotations.Setup;
import org.openjdk.jmh.annotations.State;
import org.openjdk.jmh.annotations.TearDown;
import org.openjdk.jmh.annotations.Warmup;

import scala.Option;

/**
 * What a leader does for each idle partition in a follower's fetch. It also runs on stock jars, so it reaches the
 * patch's classes only by name.
 */
@State(Scope.Benchmark)
@BenchmarkMode(Mode.AverageTime)
@OutputTimeUnit(TimeUnit.NANOSECONDS)
// What escape analysis removes differs between launches by more than the patch could add, so count every allocation.
@Fork(value = 1, jvmArgs = {"-XX:+UseG1GC", "-XX:-DoEscapeAnalysis"})
@Warmup(iterations = 15, time = 1)
@Measurement(iterations = 5, time = 200, timeUnit = TimeUnit.MILLISECONDS)
public class IdleFetch {
    private static final String PACKAGE = "org.apache.kafka.metadata.observer.";
    private static final int LEADER = 101;
    private static final int FOLLOWER = 102;
    private static final int OBSERVER = 104;

    @Param({"false", "true"})
    public boolean hasList;

    private final AbstractPartitionTest fixture = new AbstractPartitionTest();
    private final FetchParams params = new FetchParams(FOLLOWER, 1, 0, 1, 1 << 20, FetchIsolation.LOG_END, Optional.empty());
    private Partition partition;
    private FetchRequest.PartitionData request;

    @Setup
    public void lead() throws Exception {
        fixture.setup();
        if (hasList) {
            Class.forName(PACKAGE + "ObserverConfig").getMethod("update", Map.class, Map.class)
                .invoke(null, Map.of("observer.broker.ids", "" + OBSERVER), Map.of());
        }

        // The fixture's own partition uses mocks, which would allocate more than the fetch.
        DelayedOperations nothingDelayed = new DelayedOperations(fixture.topicId(), fixture.topicPartition(), null, null,
            null, null) {
            @Override
            public void checkAndCompleteAll() {}

            @Override
            public int numDelayedDelete() {
                return 0;
            }
        };
        partition = new Partition(fixture.topicPartition(), 30_000, LEADER, () -> 1L, fixture.time(),
            fixture.alterPartitionListener(), nothingDelayed,
            new KRaftMetadataCache(LEADER, () -> KRaftVersion.KRAFT_VERSION_0), fixture.logManager(),
            fixture.alterPartitionManager(), fixture.topicId());
        partition.makeLeader(new LeaderAndIsrRequest.PartitionState().setLeader(LEADER).setLeaderEpoch(1).setIsNew(true)
            .setPartitionEpoch(1).setIsr(List.of(LEADER, FOLLOWER)).setReplicas(List.of(LEADER, FOLLOWER, OBSERVER)),
            fixture.offsetCheckpoints(), fixture.topicId(), Option.empty());
        partition.appendRecordsToLeader(MemoryRecords.withRecords(Compression.NONE, new SimpleRecord(new byte[1])),
            AppendOrigin.CLIENT, 0, RequestLocal.noCaching(), VerificationGuard.SENTINEL);
        request = new FetchRequest.PartitionData(fixture.topicId().get(), 1, 0, 1 << 20, Optional.of(1), Optional.of(1));

        fetch();
        if (partition.localLogOrException().highWatermark() != 1) throw new IllegalStateException("The fetch has no effect");
    }

    @TearDown
    public void close() {
        fixture.tearDown();
    }

    @Benchmark
    public Object fetch() {
        return partition.fetchRecords(params, request, 0, 1 << 20, true, true);
    }

    /** Writes to the file args[0] whether a fetch waits while other threads hold the locks of the classes that follow. */
    public static void main(String[] args) throws Exception {
        IdleFetch benchmark = new IdleFetch();
        benchmark.hasList = true;
        benchmark.lead();

        CountDownLatch locked = new CountDownLatch(args.length - 1);
        for (String name : List.of(args).subList(1, args.length)) {
            Class<?> type = Class.forName(PACKAGE + name);
            new Thread(() -> {
                synchronized (type) {
                    locked.countDown();
                    while (true) LockSupport.park();
                }
            }).start();
        }
        locked.await();

        Thread fetcher = new Thread(benchmark::fetch);
        fetcher.start();
        fetcher.join(10_000);
        Files.writeString(Path.of(args[0]), "" + fetcher.isAlive());
        benchmark.close();
        Runtime.getRuntime().halt(0);
    }
}
