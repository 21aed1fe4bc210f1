// Package rescue decides from a snapshot what to do with diverged replicas, and what earlier failovers mean for the
// next election. Both status and the recovery commands use it, so that the advice agrees with the plans.
package rescue
