package supervisor

import (
	"os"
	"time"

	"golang.org/x/sys/unix"

	"github.com/understudy-ha/understudy/internal/boottime"
)

// alarm is a timer on the boot clock. Go's timers do not advance while the machine is suspended, and would fire late by that long. An
// overdue alarm fires as soon as the machine resumes.
type alarm struct {
	file *os.File
	fd   int
	at   time.Duration
	// ring is signalled when the alarm fires.
	ring chan struct{}
}

func newAlarm() (*alarm, error) {
	fd, err := unix.TimerfdCreate(boottime.Clock, unix.TFD_NONBLOCK|unix.TFD_CLOEXEC)
	if err != nil {
		return nil, os.NewSyscallError("timerfd_create", err)
	}
	a := &alarm{file: os.NewFile(uintptr(fd), "timerfd"), fd: fd, at: forever, ring: make(chan struct{}, 1)}
	go a.listen() // ends with close
	return a, nil
}

func (a *alarm) listen() {
	var expirations [8]byte
	for {
		if _, err := a.file.Read(expirations[:]); err != nil {
			return
		}
		select {
		case a.ring <- struct{}{}:
		default:
		}
	}
}

// set schedules the alarm for at, replacing the previous time.
func (a *alarm) set(at time.Duration) error {
	if at == a.at {
		return nil
	}
	var spec unix.ItimerSpec // zero: never
	if at != forever {
		spec.Value = unix.NsecToTimespec(max(int64(at), 1))
	}
	a.at = at
	return os.NewSyscallError("timerfd_settime", unix.TimerfdSettime(a.fd, unix.TFD_TIMER_ABSTIME, &spec, nil))
}

func (a *alarm) close() { _ = a.file.Close() }
