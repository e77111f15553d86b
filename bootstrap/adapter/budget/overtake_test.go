package budget

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// The next message of a stuck workflow may wait for hours. Messages that have room must not wait behind it.
func TestRequestThatHasRoomPassesAStuckOne(t *testing.T) {
	inBubble(t, func(b *testBudget) {
		stuck := b.reserve(60*mib, 0)
		b.live.Store(450 * mib)
		var all sync.WaitGroup
		all.Go(func() { b.reserve(60*mib, time.Hour).Release() })
		time.AfterFunc(time.Hour, stuck.Release)
		synctest.Wait()
		b.reserve(mib, estimateFor).Release()
		b.reserve(mib, 0).Release()
		all.Wait()
	})
}
