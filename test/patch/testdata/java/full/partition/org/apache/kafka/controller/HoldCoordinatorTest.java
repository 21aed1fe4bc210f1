/*
 * Copyright the observer-patch authors.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Part of observer-patch for Apache Kafka; not a file of upstream.
 */
package org.apache.kafka.controller;

import java.util.ArrayList;
import java.util.List;

import kafka.coordinator.transaction.CoordinatorEpochAndTxnMetadata;
import kafka.coordinator.transaction.InitProducerIdResult;
import kafka.coordinator.transaction.TransactionCoordinator;
import kafka.coordinator.transaction.TransactionMarkerChannelManager;
import kafka.coordinator.transaction.TransactionMetadata;
import kafka.coordinator.transaction.TransactionStateManager;
import kafka.coordinator.transaction.TransactionalIdAndProducerIdEpoch;

import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.utils.LogContext;
import org.apache.kafka.common.utils.MockTime;
import org.apache.kafka.common.utils.ProducerIdAndEpoch;
import org.apache.kafka.coordinator.transaction.ProducerIdManager;
import org.apache.kafka.coordinator.transaction.TransactionState;
import org.apache.kafka.server.common.RequestLocal;
import org.apache.kafka.server.common.TransactionVersion;

import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

import scala.Function1;
import scala.Option;
import scala.runtime.BoxedUnit;
import scala.util.Right;

import static org.junit.jupiter.api.Assertions.assertDoesNotThrow;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.mockito.ArgumentMatchers.any;
import static org.mockito.ArgumentMatchers.anyBoolean;
import static org.mockito.ArgumentMatchers.anyInt;
import static org.mockito.Mockito.doAnswer;
import static org.mockito.Mockito.doReturn;
import static org.mockito.Mockito.mock;
import static org.mockito.Mockito.when;
import static scala.jdk.javaapi.CollectionConverters.asScala;

/** How a real transaction coordinator, whose log is a mock, fences a held producer. */
public class HoldCoordinatorTest {
    private static final long PRODUCER = 1;
    private static final long NEXT_PRODUCER = 2;
    private static final short EPOCH = 5;
    private static final short LAST_EPOCH = Short.MAX_VALUE - 1;

    private final MockTime time = new MockTime();
    private final TransactionStateManager log = mock();
    private final List<Short> markerEpochs = new ArrayList<>();
    private TransactionCoordinator coordinator;
    private TransactionMetadata metadata;
    private Errors writeError = Errors.NONE;

    @BeforeEach
    public void startTheCoordinator() throws Exception {
        when(log.validateTransactionTimeoutMs(anyBoolean(), anyInt())).thenReturn(true);
        doAnswer(call -> {
            if (writeError == Errors.NONE) {
                metadata.completeTransitionTo(call.getArgument(2));
            } else {
                metadata.pendingState_$eq(Option.empty());
            }
            return call.<Function1<Errors, ?>>getArgument(3).apply(writeError);
        }).when(log).appendTransactionToLog(any(), anyInt(), any(), any(), any(), any());

        TransactionMarkerChannelManager markers = mock();
        doAnswer(call -> {
            markerEpochs.add(metadata.producerEpoch());
            metadata.completeTransitionTo(call.getArgument(3));
            return null;
        }).when(markers).addTxnMarkersToSend(anyInt(), any(), any(), any());

        ProducerIdManager ids = mock();
        when(ids.generateProducerId()).thenReturn(NEXT_PRODUCER);
        coordinator = new TransactionCoordinator(null, null, () -> ids, log, markers, time, new LogContext());
        Holds.set(time, "transactional-ids=t");
    }

    @AfterEach
    public void endTheHold() {
        Holds.end();
    }

    private void load(TransactionState state, TransactionVersion version) {
        metadata = new TransactionMetadata("t", PRODUCER, -1, -1, EPOCH, (short) -1, 1000, state,
            new scala.collection.mutable.HashSet<>(), 0, 0, version);
        doReturn(Right.apply(Option.apply(new CoordinatorEpochAndTxnMetadata(0, metadata))))
            .when(log).getTransactionState("t");
        when(log.transactionVersionLevel()).thenReturn(version);
    }

    /** The argument is null for a new producer, and for observerctl. */
    private InitProducerIdResult init(ProducerIdAndEpoch current) {
        List<InitProducerIdResult> results = new ArrayList<>();
        assertDoesNotThrow(() -> coordinator.handleInitProducerId("t", 1000, false, false, Option.apply(current),
            result -> {
                results.add(result);
                return BoxedUnit.UNIT;
            }, RequestLocal.noCaching()));
        return results.get(0);
    }

    @Test
    public void fencingAnIdleProducerUsesUpItsEpochs() {
        load(TransactionState.COMPLETE_COMMIT, TransactionVersion.TV_2);
        assertEquals(new InitProducerIdResult(PRODUCER, LAST_EPOCH, Errors.NONE), init(null));
        Holds.end();
        assertEquals(new InitProducerIdResult(NEXT_PRODUCER, (short) 0, Errors.NONE), init(null));
    }

    @Test
    public void theOldProducerLearnsThatItIsFenced() {
        load(TransactionState.COMPLETE_COMMIT, TransactionVersion.TV_2);
        init(null);
        Holds.end();
        assertEquals(Errors.PRODUCER_FENCED, init(new ProducerIdAndEpoch(PRODUCER, EPOCH)).error());
    }

    @ParameterizedTest
    @CsvSource({"TV_1, 0", "TV_1, 3", "TV_2, 0", "TV_2, 3"})
    public void anOpenTransactionIsAbortedInTheLastEpoch(TransactionVersion version, int failedWrites) {
        load(TransactionState.ONGOING, version);
        writeError = Errors.COORDINATOR_NOT_AVAILABLE;
        for (int i = 0; i < failedWrites; i++) {
            assertEquals(writeError, init(null).error());
        }

        writeError = Errors.NONE;
        assertEquals(Errors.CONCURRENT_TRANSACTIONS, init(null).error());
        assertEquals(List.of(LAST_EPOCH), markerEpochs);
        assertEquals(new InitProducerIdResult(NEXT_PRODUCER, (short) 0, Errors.NONE), init(null));
    }

    @Test
    public void otherProducersKeepTheirEpochs() {
        Holds.set(time, "transactional-ids=other");
        load(TransactionState.EMPTY, TransactionVersion.TV_2);
        assertEquals(EPOCH + 1, init(null).producerEpoch());
    }

    @ParameterizedTest
    @CsvSource({"TV_1", "TV_2"})
    public void aHeldTransactionTimesOutInTheLastEpoch(TransactionVersion version) {
        load(TransactionState.ONGOING, version);
        when(log.timedOutTransactions())
            .thenReturn(asScala(List.of(new TransactionalIdAndProducerIdEpoch("t", PRODUCER, EPOCH))));

        coordinator.abortTimedOutTransactions(txn -> (error, id, epoch) -> BoxedUnit.UNIT);
        assertEquals(TransactionState.COMPLETE_ABORT, metadata.state());
        assertEquals(List.of(LAST_EPOCH), markerEpochs);
    }
}
