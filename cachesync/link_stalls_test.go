package cachesync

import "testing"

func TestLargeStalls(t *testing.T) {
	var s largeStalls
	stall := func(bytes int) {
		s.endStream(bytes)
		s.beginStream()
		s.acknowledge(0) // the first batch of the new stream
	}
	expect := func(want bool, after string) {
		t.Helper()
		if s.suspected() != want {
			t.Errorf("after %s: suspected is %v", after, !want)
		}
	}
	stall(100)
	stall(100)
	expect(false, "stalls of small messages")
	stall(8000)
	expect(false, "one stall")
	stall(9000)
	expect(true, "two stalls")
	s.acknowledge(1400)
	expect(true, "a smaller message has arrived")
	s.acknowledge(8000)
	expect(false, "an equally large message has arrived")
}
