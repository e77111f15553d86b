// Package failover runs one node's part of the election. A Node drives the pure state machine of package election over a Transport, keeps
// its term and vote on disk, and reports its role to the host. Packages multicast, tcp and memnet provide transports. README.md lists the
// rules and the timeouts.
package failover
