/*
 * Copyright the observer-patch authors.
 * SPDX-License-Identifier: Apache-2.0
 */
package histories;

import java.util.Arrays;
import java.util.EnumMap;
import java.util.EnumSet;
import java.util.Map;
import java.util.Set;

import org.apache.kafka.controller.ReleasedController;

/** Runs histories on the release that is on the class path. */
final class Main {
    private static final int ENOUGH = 5;
    private static final int PROGRESS_INTERVAL = 100_000;

    private Main() { }

    /** The shortest history so far that breaks a rule. */
    private record Found(int times, long seed, History history) { }

    /**
     * "defects" finds the upstream defects. "random SEED COUNT [all] [HOOK...]" plays random histories, which avoid the
     * release's own defects unless "all" is given. A HOOK is left out.
     *
     * Standard output gets the result as JSON: {"defects": [...], "violated": [...]}. Standard error gets the shortest
     * history for each of those, for people.
     */
    public static void main(String[] args) {
        if (args[0].equals("defects")) {
            Set<UpstreamDefect> present = UpstreamDefect.present();
            for (UpstreamDefect defect : present) {
                System.err.println(defect);
                defect.history.print(System.err, Scope.STOCK);
            }
            printResult(present, Set.of());
            return;
        }
        Set<String> options = Set.copyOf(Arrays.asList(args).subList(3, args.length));
        Set<LeaderHook> hooks = EnumSet.noneOf(LeaderHook.class);
        for (LeaderHook hook : LeaderHook.values()) {
            if (ReleasedController.IS_PATCHED && !options.contains(hook.name())) {
                hooks.add(hook);
            }
        }
        Scope scope = new Scope(hooks, options.contains("all") ? Set.of() : UpstreamDefect.present());
        printResult(scope.avoided(), playRandom(Long.parseLong(args[1]), Long.parseLong(args[2]), scope));
    }

    private static void printResult(Set<UpstreamDefect> defects, Set<Rule> violated) {
        System.out.printf("{\"defects\": %s, \"violated\": %s}%n", jsonArray(defects), jsonArray(violated));
    }

    private static String jsonArray(Set<? extends Enum<?>> constants) {
        return constants.stream().map(constant -> '"' + constant.name() + '"').toList().toString();
    }

    /** Returns the rules that a history has violated. */
    private static Set<Rule> playRandom(long first, long count, Scope scope) {
        Map<Rule, Found> found = new EnumMap<>(Rule.class);
        long start = System.nanoTime();
        for (long seed = first; seed < first + count; seed++) {
            if (seed > first && (seed - first) % PROGRESS_INTERVAL == 0) {
                System.err.printf("%d histories so far; violated: %s%n", seed - first,
                    found.entrySet().stream().map(e -> e.getKey() + " (seed " + e.getValue().seed + ")").toList());
            }
            History.Result result = History.random(seed, scope);
            if (result.violation() == null) {
                continue;
            }
            Rule rule = result.violation().rule;
            Found best = found.get(rule);
            int times = best == null ? 1 : best.times + 1;
            History history = times <= ENOUGH ? result.history().shorten(rule, scope) : best.history;
            boolean shorter = best == null || history.steps().size() < best.history.steps().size();
            found.put(rule, shorter ? new Found(times, seed, history) : new Found(times, best.seed, best.history));
        }
        double minutes = (System.nanoTime() - start) / 60e9;
        System.err.printf("%d histories, %.0f a minute, avoiding %s%n", count, count / minutes, scope.avoided());
        found.forEach((rule, f) -> {
            System.err.printf("%n%s in %d histories. Seed %d, shortened:%n", rule, f.times, f.seed);
            f.history.print(System.err, scope);
        });
        return found.keySet();
    }
}
