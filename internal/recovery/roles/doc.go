// Package roles moves the full replicas of a cluster between sites. It plans a switchover, and the failback that undoes
// a failover.
package roles
