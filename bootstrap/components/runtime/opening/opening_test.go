package opening_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/components/runtime/opening"
	"github.com/understudy-ha/understudy/plugins/component"
)

func TestSilentServerIsWaitedForOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var scope component.Scope
		wait := func(server string, want time.Duration) {
			t.Helper()
			began := time.Now()
			ctx, done := opening.Attempt(t.Context(), &scope, server, time.Second)
			<-ctx.Done()
			done()
			if got := time.Since(began); got != want {
				t.Errorf("waited %v for %s, want %v", got, server, want)
			}
		}
		_, answered := opening.Attempt(t.Context(), &scope, "a", time.Second)
		answered()
		wait("a", time.Second)
		wait("a", 0)
		wait("b", time.Second)
		time.Sleep(28 * time.Second)
		wait("a", 0)
		time.Sleep(time.Second)
		wait("a", time.Second)
	})
}
