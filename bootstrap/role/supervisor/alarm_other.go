//go:build !linux

package supervisor

import (
	"time"

	"github.com/understudy-ha/understudy/internal/boottime"
)

// alarm is a timer on the boot clock.
type alarm struct {
	at time.Duration
	// ring is signalled when the alarm may be due. It fires at least every alarmStep while the alarm is set, because timer may not advance
	// while the machine is suspended.
	ring  chan struct{}
	timer *time.Timer
}

const alarmStep = 100 * time.Millisecond

func newAlarm() (*alarm, error) {
	a := &alarm{at: forever, ring: make(chan struct{}, 1)}
	a.timer = time.AfterFunc(time.Hour, func() {
		select {
		case a.ring <- struct{}{}:
		default:
		}
	})
	a.timer.Stop()
	return a, nil
}

func (a *alarm) set(at time.Duration) error {
	a.at = at
	if at == forever {
		a.timer.Stop()
		return nil
	}
	a.timer.Reset(max(min(at-boottime.Now(), alarmStep), 0))
	return nil
}

func (a *alarm) close() { a.timer.Stop() }
