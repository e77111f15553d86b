// Package tcp moves datagrams between the nodes of a network over TCP, where there is no multicast. It does not interpret datagrams, and
// like UDP does not guarantee delivery: datagrams that cannot be sent soon are dropped, the oldest first.
//
// Each node listens on one address, which it advertises, and keeps one connection to every other node that it
// knows: those of failover.tcp.peers, and those that it has learned of. It sends over the connections that it has dialled
// itself, because there it has chosen the peer; only while that is down does it answer over connections that a
// peer has dialled. It receives over all. So either side alone can dial, both may at once, and nothing is lost for it.
// The listener moves when the machine gets a new address. Names of peers are looked up again at each attempt, never while something is sent.
//
// A connection begins with a hello of each side:
//
//	USTC  version  least version  instance (16 bytes)  length (1 byte)  address
//
// The instance is a random number of this start, by which a node detects a connection to itself. The address is where the sender listens.
// Then come frames: a length of four bytes, big-endian, and as many bytes. The length 0xFFFFFFFF is a sign of life without content, sent
// when there was nothing else for a second.
//
// Nothing here is authenticated; the datagrams are, by package wire. An unknown client gets a hello, costs a
// few kilobytes and at most one frame of MaxDatagram, and is closed when it is silent for three seconds, takes as
// long for a frame, or does not read what it is sent. There are at most 256 connections that others have dialled, 32 from
// one host. Nodes learned are at most 64; one that does not answer for long is forgotten, unless Remember names it.
//
// A lost packet delays all later data until the kernel retransmits it, often after 200 ms, and after twice as long each time that fails:
// when a cable was cut for a second the nodes reach each other 0.4 to 1 s after it is whole. After three seconds the connection is given
// up, and recreated at most 2 s after that is possible. So failover.delay times failover.retries should be a second at least with this
// transport.
package tcp
