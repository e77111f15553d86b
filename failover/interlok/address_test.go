package interlok_test

import (
	"strings"
	"testing"
	"time"
)

// Over multicast a Java member announces port 0 and whatever its host name resolves to. The status shows where its pings come from.
func TestStatusShowsTheSourceOfAJavaMember(t *testing.T) {
	inBubble(t, func(t *testing.T, b *bubble) {
		b.java("198.51.100.4:4446", 0x10, 1)
		pass(15 * time.Second)
		node := b.ours(2)
		pass(30 * time.Second)
		status, err := node.Status(t.Context())
		if err != nil || len(status.Peers) != 1 || status.Peers[0].About.Address != "198.51.100.4" ||
			!strings.HasPrefix(status.State.Reason, "198.51.100.4 is primary") {
			t.Errorf("status %+v, %v", status, err)
		}
	})
}
