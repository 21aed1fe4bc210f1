/*
 * Copyright the observer-patch authors.
 * SPDX-License-Identifier: Apache-2.0
 */
package histories;

/** A rule that a history broke. */
final class Violation extends RuntimeException {
    private static final long serialVersionUID = 1;

    final Rule rule;

    Violation(Rule rule, String message) {
        super(message, null, false, false);
        this.rule = rule;
    }
}
