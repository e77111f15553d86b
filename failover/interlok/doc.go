// Package interlok makes a node a member of a running Interlok cluster, generation 2 (interlok-failover 3.4 and later): the same packets,
// over multicast or TCP, and the same rules, as secondary and as primary. Node has the methods of failover.Node. It is for moving such a
// cluster over node by node; docs/migrate/interlok.md explains how, and what is missing in this mode: evidence, quorum, authentication, and speed.
// README.md has the rules.
package interlok
