/*
 * Copyright the observer-patch authors.
 * SPDX-License-Identifier: Apache-2.0
 */
package histories;

import java.io.PrintStream;
import java.util.ArrayList;
import java.util.List;
import java.util.SplittableRandom;
import java.util.random.RandomGenerator;

/** What happens to a partition, step by step, until a rule is broken. At the end all brokers come back. */
record History(Settings settings, List<Step> steps) {
    private static final int STEPS = 60;

    /** Generates and runs a history. Returns the steps that were possible, and the rule that the last one broke. */
    static Result random(long seed, Scope scope) {
        RandomGenerator random = new SplittableRandom(seed);
        Settings settings = Settings.random(random, scope);
        List<Step> steps = new ArrayList<>();
        Cluster cluster = new Cluster(settings, scope);
        Violation violation = null;
        try {
            while (steps.size() < STEPS) {
                Step step = Step.random(random);
                steps.add(step);
                if (!step.action().test(cluster)) {
                    steps.remove(steps.size() - 1);
                }
            }
            cluster.rest();
        } catch (Violation e) {
            violation = e;
        }
        return new Result(new History(settings, steps), violation);
    }

    record Result(History history, Violation violation) { }

    /** Replays the history. Returns the rule that it breaks, or null. */
    Violation play(Scope scope) {
        try {
            Cluster cluster = new Cluster(settings, scope);
            for (Step step : steps) {
                step.action().test(cluster);
            }
            cluster.rest();
            return null;
        } catch (Violation e) {
            return e;
        }
    }

    /** Returns the shortest history that is left when steps are taken out as long as the same rule is broken. */
    History shorten(Rule rule, Scope scope) {
        History shortest = this;
        for (int i = 0; i < settings.simpler().size(); i++) {
            shortest = shortest.orIfBroken(new History(shortest.settings.simpler().get(i), shortest.steps), rule, scope);
        }
        int before;
        do {
            before = shortest.steps.size();
            for (int length = Math.max(1, before / 2); length > 0; length /= 2) {
                for (int from = shortest.steps.size() - length; from >= 0; from--) {
                    if (from + length <= shortest.steps.size()) {
                        List<Step> fewer = new ArrayList<>(shortest.steps);
                        fewer.subList(from, from + length).clear();
                        shortest = shortest.orIfBroken(new History(shortest.settings, fewer), rule, scope);
                    }
                }
            }
        } while (shortest.steps.size() < before);
        return shortest;
    }

    private History orIfBroken(History candidate, Rule rule, Scope scope) {
        Violation violation = candidate.play(scope);
        return violation != null && violation.rule == rule ? candidate : this;
    }

    void print(PrintStream out, Scope scope) {
        out.println("  " + settings);
        Cluster cluster = new Cluster(settings, scope);
        out.println("     " + cluster);
        try {
            for (int i = 0; i < steps.size(); i++) {
                out.printf("  %d. %s%n", i + 1, steps.get(i).text());
                steps.get(i).action().test(cluster);
                out.println("     " + cluster);
            }
            out.println("  All brokers come back and do their work.");
            cluster.rest();
        } catch (Violation e) {
            out.println("     " + cluster);
            out.println("  " + e.getMessage() + ". " + e.rule.text);
        }
    }
}
