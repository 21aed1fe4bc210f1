/*
 * Copyright the observer-patch authors.
 * SPDX-License-Identifier: Apache-2.0
 */
package bench;

import java.lang.invoke.MethodHandle;
import java.lang.invoke.MethodHandles;
import java.lang.invoke.MethodType;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;

import kafka.cluster.AbstractPartitionTest;
import kafka.cluster.Partition;

import org.apache.kafka.common.requests.LeaderAndIsrRequest;
import org.apache.kafka.common.utils.Time;
import org.apache.kafka.metadata.observer.ObserverConfig;
import org.apache.kafka.metadata.observer.ObserverLeaseClock;
import org.apache.kafka.metadata.observer.ObserverRoles;
import org.apache.kafka.metadata.observer.ObserverWriteGate;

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

/** The observer checks of a real Partition, as a leader runs them on the fetch and append paths. */
@State(Scope.Benchmark)
@BenchmarkMode(Mode.AverageTime)
@OutputTimeUnit(TimeUnit.NANOSECONDS)
@Fork(value = 1, jvmArgs = "-XX:+UseG1GC")
@Warmup(iterations = 3, time = 1)
@Measurement(iterations = 10, time = 200, timeUnit = TimeUnit.MILLISECONDS)
public class ObserverCheck {
    private static final MethodHandle MAY_JOIN_ISR = findMayJoinIsr();

    /** The number of topics with an override. Unless it is 0, the measured topic is one of them. */
    @Param({"0", "1000", "100000"})
    public int overrides;

    /** Not a constant, and outside the cache of boxed integers. */
    private int observer = 1004;
    private final AbstractPartitionTest fixture = new AbstractPartitionTest();
    private Partition partition;
    /** Like the partition's own, but with the real clock, which is most of its cost. */
    private ObserverWriteGate gate;

    private static MethodHandle findMayJoinIsr() {
        try {
            return MethodHandles.privateLookupIn(Partition.class, MethodHandles.lookup())
                .findVirtual(Partition.class, "mayJoinIsr", MethodType.methodType(boolean.class, int.class));
        } catch (ReflectiveOperationException e) {
            throw new IllegalStateException(e);
        }
    }

    @Setup
    public void lead() throws Throwable {
        fixture.setup();
        partition = fixture.partition();
        Map<String, String> configs =
            new HashMap<>(Map.of("observer.broker.ids", "1004,1005", "observer.promotion", "under-min-isr",
                "observer.max.lag.ms", "999999999", "observer.lease.ms", "999999999"));
        for (int i = 0; i < overrides; i++) {
            configs.put("observer.topic." + (i == 0 ? partition.topic() : "topic-" + i) + ".broker.ids", "1004,1005");
        }
        ObserverConfig.update(configs, Map.of());
        partition.makeLeader(new LeaderAndIsrRequest.PartitionState().setLeader(101).setLeaderEpoch(1).setIsNew(true)
            .setPartitionEpoch(1).setIsr(List.of(101, 1002, 1003)).setReplicas(List.of(101, 1002, 1003, 1004, 1005)),
            fixture.offsetCheckpoints(), fixture.topicId(), Option.empty());
        ObserverLeaseClock.onPublished(Time.SYSTEM, 0, Time.SYSTEM.milliseconds());
        gate = new ObserverWriteGate(partition.topicPartition(), 101, new ObserverWriteGate.Replica() {
            @Override
            public ObserverRoles roles() {
                return partition.observerRoles();
            }

            @Override
            public int leaderId() {
                return 101;
            }

            @Override
            public long logEndOffset() {
                return partition.localLogOrException().logEndOffset();
            }

            @Override
            public long nowMs() {
                return Time.SYSTEM.hiResClockMs();
            }
        });
        trackFetch();
        if (!isObserver() || mayJoinIsr()) {
            throw new IllegalStateException("Broker " + observer + " is not treated as an observer");
        }
    }

    @TearDown
    public void close() {
        fixture.tearDown();
    }

    /** The control: checkAppend and trackFetch each read this clock once, and its cost depends on the machine. */
    @Benchmark
    public long clockAlone() {
        return Time.SYSTEM.hiResClockMs();
    }

    @Benchmark
    public boolean isObserver() {
        return partition.isObserver(observer);
    }

    /** Includes isObserver and the promotion policy. */
    @Benchmark
    public boolean mayJoinIsr() throws Throwable {
        return (boolean) MAY_JOIN_ISR.invokeExact(partition, observer);
    }

    /** With both observer.max.lag.ms and observer.lease.ms. */
    @Benchmark
    public void checkAppend() {
        gate.checkAppend(true);
    }

    @Benchmark
    public void trackFetch() {
        gate.onFetch(observer, 0);
    }
}
