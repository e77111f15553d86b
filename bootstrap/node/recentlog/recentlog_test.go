package recentlog

import (
	"io"
	"log/slog"
	"reflect"
	"strconv"
	"testing"
	"testing/synctest"
	"time"
)

func TestWarningsAreGroupedBoundedAndExpire(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var kept Warnings
		log := slog.New(kept.Handler(slog.NewTextHandler(io.Discard, nil)))
		producer := log.With("component", "shop/web/orders/producer")
		producer.Warn("refused", "attempt", 1)
		log.Error("stopped", "workflow", "orders")
		producer.Warn("refused", "attempt", 2)
		producer.Info("connected")
		for i := range 100 {
			log.Warn(strconv.Itoa(i), "workflow", "noisy")
		}
		want := []Warning{{"refused", "producer", 2, time.Now(), []string{"attempt: 2"}}, {"stopped", "", 1, time.Now(), nil}}
		if got := kept.Of("orders"); !reflect.DeepEqual(got, want) {
			t.Errorf("got %v, want %v", got, want)
		}
		if got := kept.Of("noisy"); len(got) != maxWarnings || got[0].Text != "99" {
			t.Errorf("got %v", got)
		}
		time.Sleep(maxAge + 1)
		if got := kept.Of("orders"); len(got) > 0 {
			t.Errorf("a day later: %v", got)
		}
	})
}
