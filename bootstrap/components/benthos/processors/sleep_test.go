package processors

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redpanda-data/benthos/v4/public/service"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
)

func TestSleepPlansItsWaits(t *testing.T) {
	parsed, err := sleepSpec().ParseYAML(`duration: ${! content() }`, nil)
	if err != nil {
		t.Fatal(err)
	}
	resources := service.MockResources()
	synctest.Test(t, func(t *testing.T) {
		sleep, err := newSleeping(parsed, resources)
		if err != nil {
			t.Fatal(err)
		}
		var planned []time.Duration
		ctx := ports.WithCall(t.Context(), func(c *ports.Call) { c.PlanWait = func(d time.Duration) { planned = append(planned, d) } })
		batch := service.MessageBatch{service.NewMessage([]byte("1h")), service.NewMessage([]byte("soon")), service.NewMessage([]byte("2m"))}
		began := time.Now()
		made, err := sleep.ProcessBatch(ctx, batch)
		if err != nil || len(made[0]) != 3 || time.Since(began) != 62*time.Minute || !slices.Equal(planned, []time.Duration{time.Hour, 2 * time.Minute}) {
			t.Errorf("after %s: %v, %v; planned %v", time.Since(began), made, err, planned)
		}
		time.AfterFunc(time.Second, func() { _ = sleep.Close(ctx) })
		if _, err := sleep.ProcessBatch(ctx, batch); err == nil {
			t.Error("Close did not end the wait")
		}
	})
}
