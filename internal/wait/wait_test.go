package wait

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

func TestSleep(t *testing.T) {
	for _, test := range []struct {
		sleep, timeout, took time.Duration
		want                 bool
	}{
		{time.Second, time.Hour, time.Second, true},
		{time.Hour, time.Second, time.Second, false},
		{-time.Second, time.Hour, 0, true},
		{0, 0, 0, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), test.timeout)
			defer cancel()
			began := time.Now()
			if got := Sleep(ctx, test.sleep); got != test.want || time.Since(began) != test.took {
				t.Errorf("%+v: got %t after %v", test, got, time.Since(began))
			}
		})
	}
}
