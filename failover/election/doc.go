// Package election elects the master. A Machine is the state machine of one node: it takes events and returns actions. It has no clock,
// I/O, goroutines or randomness, so any history can be replayed from its events. Package failover drives it over a network.
//
// The protocol extends Interlok's failover (standbys wait for the master's heartbeats to stop) with terms, a ranking of candidates, and a
// claim that the other nodes answer before a takeover. With a quorum, a master works only while it holds a lease from a majority of the
// voters. Without a quorum, a partition can produce two masters; when they meet, the one with the lower term steps down.
//
// An incarnation is one start of a node, identified by its boot number. A delay is the heartbeat interval, Config.Delay. The detection time
// is Config.Suspicion. failover/README.md lists the rules, the timeouts and the parts of the Machine.
package election
