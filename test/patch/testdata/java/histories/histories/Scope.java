/*
 * Copyright the observer-patch authors.
 * SPDX-License-Identifier: Apache-2.0
 */
package histories;

import java.util.Set;

/**
 * What histories cover.
 *
 * @param hooks the hooks that brokers have; none without the patch
 * @param avoided upstream defects that are not to be triggered
 */
record Scope(Set<LeaderHook> hooks, Set<UpstreamDefect> avoided) {
    static final Scope STOCK = new Scope(Set.of(), Set.of());
}
