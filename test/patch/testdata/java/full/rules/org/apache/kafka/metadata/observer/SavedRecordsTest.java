/*
 * Copyright the observer-patch authors.
 * SPDX-License-Identifier: Apache-2.0
 */
package org.apache.kafka.metadata.observer;

import java.io.ByteArrayOutputStream;
import java.io.File;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Queue;
import java.util.concurrent.CompletionException;

import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.metadata.observer.ObserverSavedRecords.Segment;

import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

/** Saving, without a broker. The log has the offsets 0 to 39, in segments of ten and batches of two. */
class SavedRecordsTest {
    private static final int BATCH_BYTES = 70;

    @TempDir
    Path logDir;
    private final Queue<Runnable> background = new ArrayDeque<>();
    private final ObserverSavedRecords saved = new ObserverSavedRecords(new TopicPartition("t", 0), background::add);

    @BeforeEach
    void writeLog() throws IOException {
        ObserverConfig.update(Map.of(), Map.of());
        Files.createDirectory(logDir.resolve("t-0"));
        for (int base = 0; base < 40; base += 10) {
            Files.write(segment(base), batches(base, base + 10));
        }
    }

    private static byte[] batches(int from, int until) {
        ByteArrayOutputStream out = new ByteArrayOutputStream();
        for (int offset = from; offset < until; offset += 2) {
            ByteBuffer batch = ByteBuffer.allocate(BATCH_BYTES);
            batch.putLong(offset).putInt(BATCH_BYTES - 12).putInt(7).put((byte) 2).putInt(0).putShort((short) 0).putInt(1);
            out.writeBytes(batch.array());
        }
        return out.toByteArray();
    }

    private Path segment(int base) {
        return logDir.resolve("t-0/" + base + ".log");
    }

    private Path savedFile(int from, int until) {
        return logDir.resolve(from + "." + until + ".7.ID.t-0.saved.log");
    }

    private void save(int from, int cut, int leaderEpoch) throws IOException {
        save(from, cut, leaderEpoch, false);
    }

    private void save(int from, int cut, int leaderEpoch, boolean uncommitted) throws IOException {
        List<Segment> segments = new ArrayList<>();
        for (int base = from / 10 * 10; base < 40; base += 10) {
            segments.add(new Segment(segment(base).toFile(), base, base + 10));
        }
        saved.save("ID", segments, from, cut, 7, leaderEpoch, uncommitted);
    }

    private void runBackground() {
        while (!background.isEmpty()) {
            background.remove().run();
        }
    }

    /** Overwrites every segment that Kafka may modify, and checks that the records from 14 on are still saved. */
    private void assertSurvivesTruncation() throws IOException {
        Files.write(segment(10), new byte[0]);
        Files.write(segment(30), new byte[0]);
        assertArrayEquals(batches(14, 20), Files.readAllBytes(savedFile(14, 20)));
        assertArrayEquals(batches(20, 30), Files.readAllBytes(savedFile(20, 30)));
        assertArrayEquals(batches(30, 40), Files.readAllBytes(savedFile(30, 40)));
    }

    @Test
    void theCallerOnlyLinksAndTheTruncationWaitsForTheCopies() throws IOException {
        save(14, 14, 8);
        assertTrue(Files.isSameFile(segment(10), savedFile(14, 20)));
        assertTrue(Files.isSameFile(segment(30), savedFile(30, 40)));
        assertTrue(saved.isInProgress());
        save(14, 14, 8);
        assertEquals(1, background.size(), "the fetcher's retry starts nothing new");
        runBackground();
        save(14, 14, 8);
        saved.await(8);
        assertTrue(Files.isSameFile(segment(20), savedFile(20, 30)), "Kafka only deletes this one");
        assertSurvivesTruncation();
        assertEquals(List.of("ID.t-0"), ObserverSavedRecords.list(logDir.toFile()).stream()
            .map(file -> ObserverSavedRecords.nameOf(file).split("\\.", 4)[3]).distinct().toList());
    }

    @Test
    void everySegmentUpToTheFirstCutIsCopied() throws IOException {
        save(14, 26, 8);
        runBackground();
        Files.write(segment(20), new byte[0]);
        assertSurvivesTruncation();
    }

    @Test
    void aCopyHasNeitherLaterAppendsNorPreallocatedZeros() throws IOException {
        Files.write(segment(10), new byte[100], StandardOpenOption.APPEND);
        save(14, 14, 8);
        Files.write(segment(30), batches(40, 44), StandardOpenOption.APPEND);
        runBackground();
        assertSurvivesTruncation();
    }

    @Test
    void aCopySurvivesTheDeletionOfItsSegment() throws IOException {
        save(14, 14, 8);
        Files.delete(segment(10));
        runBackground();
        saved.await(8);
        assertSurvivesTruncation();
    }

    @Test
    void aLinkFromBeforeACrashIsCopiedToo() throws IOException {
        Files.createLink(savedFile(12, 20), segment(10));
        Path partialCopy = Files.createFile(Path.of(savedFile(2, 10) + ".tmp"));
        save(14, 14, 8);
        runBackground();
        assertSurvivesTruncation();
        assertArrayEquals(batches(12, 20), Files.readAllBytes(savedFile(12, 20)));
        assertTrue(Files.notExists(partialCopy));
    }

    @Test
    void deletedFilesAreSavedAgain() throws IOException {
        save(14, 14, 8);
        runBackground();
        ObserverSavedRecords.list(logDir.toFile()).forEach(File::delete);
        save(14, 14, 8);
        assertTrue(saved.isInProgress());
        runBackground();
        assertSurvivesTruncation();
    }

    @Test
    void theLimitCountsLinksAndOtherPartitionsButOnlyTheSavedPartOfASegment() throws IOException {
        Path other = Files.write(logDir.resolve("0.2.7.ID.other-0.saved.log"), batches(0, 2));
        int needed = batches(14, 40).length + BATCH_BYTES;

        ObserverConfig.update(Map.of("observer.saved.max.bytes", String.valueOf(needed - 1)), Map.of());
        save(14, 14, 8);
        runBackground();
        save(14, 14, 8);
        assertTrue(saved.hasFailed());
        assertEquals(List.of(other.toFile()), ObserverSavedRecords.list(logDir.toFile()));

        ObserverConfig.update(Map.of("observer.saved.max.bytes", String.valueOf(needed)), Map.of());
        save(14, 14, 9);
        runBackground();
        saved.await(9);
        assertSurvivesTruncation();
    }

    @Test
    void uncommittedFilesAreNotReportedAndLeaveTheWholeLimitToALoss() throws IOException {
        ObserverConfig.update(Map.of("observer.saved.max.bytes", String.valueOf(batches(14, 40).length)), Map.of());
        save(14, 14, 8, true);
        runBackground();
        assertArrayEquals(batches(14, 20), Files.readAllBytes(logDir.resolve("14.20.7.ID.t-0.uncommitted.log")));
        assertEquals(List.of(), ObserverSavedRecords.list(logDir.toFile()));

        save(14, 14, 8);
        runBackground();
        saved.await(8);
        assertEquals(3, ObserverSavedRecords.list(logDir.toFile()).size());
    }

    @Test
    void theNumberOfUncommittedFilesIsLimited() throws IOException {
        assertOldestIsDeleted(1000);
    }

    @Test
    void theSizeOfUncommittedFilesIsLimited() throws IOException {
        ObserverConfig.update(Map.of("observer.saved.max.bytes", String.valueOf(3 * BATCH_BYTES)), Map.of());
        assertOldestIsDeleted(3);
    }

    /** Creates uncommitted files of one batch each, and an older saved file. Then saves one more batch. */
    private void assertOldestIsDeleted(int count) throws IOException {
        List<Path> files = new ArrayList<>();
        for (int i = 0; i <= count; i++) {
            Path file = logDir.resolve("0.2.7.ID.other-" + i + (i == 0 ? ".saved.log" : ".uncommitted.log"));
            assertTrue(Files.write(file, batches(0, 2)).toFile().setLastModified(1000L * i));
            files.add(file);
        }
        save(38, 38, 8, true);
        runBackground();
        saved.await(8);
        assertEquals(List.of(files.get(1)), files.stream().filter(Files::notExists).toList());
    }

    @Test
    void anAttemptFailsWithTheEarlierOneThatMadeItsLinks() throws IOException {
        ObserverConfig.update(Map.of("observer.saved.max.bytes", "0"), Map.of());
        save(14, 14, 8);
        save(14, 14, 9);
        runBackground();
        assertTrue(saved.hasFailed());
    }

    @Test
    void aFailureKeepsTheLinkThatHasBecomeTheLastCopy() throws IOException {
        ObserverConfig.update(Map.of("observer.saved.max.bytes", "0"), Map.of());
        save(14, 14, 8);
        Files.delete(segment(20));
        runBackground();
        assertEquals(List.of(savedFile(20, 30).toFile()), ObserverSavedRecords.list(logDir.toFile()));
    }

    @Test
    void aFailurePreventsTheTruncationAndTheNextEpochTriesAgain() throws IOException {
        Path obstacle = Files.createDirectories(Path.of(savedFile(14, 20) + ".tmp", "obstacle"));
        save(14, 14, 8);
        runBackground();
        assertThrows(CompletionException.class, () -> saved.await(8));
        saved.await(9); // a later truncation that saves nothing
        Files.delete(obstacle);
        Files.delete(obstacle.getParent());
        save(14, 14, 9);
        runBackground();
        saved.await(9);
        assertSurvivesTruncation();
    }
}
