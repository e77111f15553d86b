package failover

import (
	"slices"
	"strings"
)

// Mirrors that have to be told of each other tell their addresses through the election, which knows every node anyway and
// authenticates it: the host gives this node the one, and takes the others from State.

// noteMirror looks for the addresses of all mirrors when a node tells one that is not known. A node that has been silent for long is
// left out then.
func (n *Node) noteMirror(address string) {
	if address == "" || slices.Contains(strings.Fields(n.mirrors), address) {
		return
	}
	var known []string
	for _, peer := range n.machine.Peers() {
		if n.clock()-peer.At < n.cfg.Suspicion() && speakableAddress(peer.About.MirrorAddress) {
			known = append(known, peer.About.MirrorAddress)
		}
	}
	n.mirrors = strings.Join(known, " ")
	n.publishMachine()
}

// speakableAddress reports whether others can make sense of an address.
func speakableAddress(address string) bool {
	_, err := ParseAddress(address)
	return err == nil
}
