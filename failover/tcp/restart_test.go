package tcp_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"
)

// TestRestartInAnyOrder: B and C know only the seed A, and C joins while B is down, so the two have never met. Any two nodes that
// restart without the third have one master.
func TestRestartInAnyOrder(t *testing.T) {
	for _, pair := range [][2]string{{ipB, ipC}, {ipC, ipB}, {ipA, ipB}, {ipB, ipA}, {ipA, ipC}, {ipC, ipA}} {
		t.Run(fmt.Sprint(pair), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newFabric()
				dirs := map[string]string{ipA: t.TempDir(), ipB: t.TempDir(), ipC: t.TempDir()}
				run := func(ip string) *member {
					m := enterWith(t, f, dirs[ip], ip, 0, atA)
					pass(10 * delay)
					return m
				}
				a := run(ipA)
				run(ipB).stop()
				a.stop()
				a = run(ipA)
				run(ipC).stop()
				a.stop()

				first := run(pair[0])
				pass(2 * time.Minute) // longer than an address that was only learned is tried
				second := run(pair[1])
				// The second node may not know the first, which tries again within three seconds.
				pass(3 * time.Second)
				only(t, "after the restart", first, second)
			})
		})
	}
}
