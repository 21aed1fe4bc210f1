// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
package org.apache.kafka.metadata.observer;

import org.apache.kafka.common.config.ConfigException;

import java.util.Set;
import java.util.regex.Pattern;

/**
 * Recognizes and protects notes, which are cluster defaults named observer.note.* with arbitrary values. observerctl
 * stores its state in notes, because the cluster metadata remains available even when all topics are offline.
 */
final class ObserverNotes {
    private static final Pattern KEY = Pattern.compile("observer\\.note\\.[\\w.-]+");

    private ObserverNotes() { }

    static boolean isNote(String key) {
        return KEY.matcher(key).matches();
    }

    /**
     * Throws a ConfigException if a request would delete a note by omitting it, as legacy AlterConfigs does. If the
     * notes were deleted during a recovery, returning brokers would truncate acknowledged records without saving them.
     */
    static void validateRetained(Set<String> before, Set<String> after, Set<String> altered) {
        for (String key : before) {
            if (!after.contains(key) && !altered.contains(key) && isNote(key)) {
                throw new ConfigException("This request omits, and would delete, " + key + ". " +
                    "Include all observer.note.* configs, or use IncrementalAlterConfigs.");
            }
        }
    }
}
