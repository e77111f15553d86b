package floating

import (
	"errors"
	"fmt"
	"log/slog"
	"time"
)

// A new master announces its addresses at once, repeats that a few times in case a packet is lost, and then refreshes the announcement
// for neighbours that were unreachable.
const (
	repeats         = 4
	repeatInterval  = time.Second
	refreshInterval = 30 * time.Second
)

// Holder keeps resolved addresses assigned during one term. It is not safe for concurrent use. All times are those of one monotonic clock.
type Holder struct {
	addresses []Address
	log       *slog.Logger

	held bool
	// expires is when the lifetime ends that the kernel was given last.
	expires time.Duration
	// announcements counts those since the addresses were assigned; announceAt is when the next one is due.
	announcements int
	announceAt    time.Duration
}

// NewHolder returns a Holder that has assigned nothing yet.
func NewHolder(addresses []Address, log *slog.Logger) *Holder {
	return &Holder{addresses: addresses, log: log}
}

// Hold assigns the addresses, or extends their lifetime, so that they last at least to until. The kernel counts whole seconds, so the
// lifetime is rounded up. Hold also sends the announcements that are due.
func (h *Holder) Hold(now, until time.Duration) error {
	if !h.held || h.expires < until {
		seconds := int((until-now)/time.Second) + 1
		h.held, h.expires = true, now+time.Duration(seconds)*time.Second
		for _, address := range h.addresses {
			added, err := assign(address, seconds)
			if err != nil {
				return fmt.Errorf("assign the floating address %s: %w", address, err)
			}
			if added {
				h.log.Info("the floating address has been assigned", "address", address.String())
				h.announcements, h.announceAt = 0, 0
			}
		}
	}
	if now >= h.announceAt {
		h.announce(now)
	}
	return nil
}

func (h *Holder) announce(now time.Duration) {
	for _, address := range h.addresses {
		if err := announce(address); err != nil && h.announcements <= repeats {
			h.log.Warn("could not announce the floating address; clients may send to the previous master until their neighbour cache expires",
				"address", address.String(), "error", err)
		}
	}
	h.announcements++
	h.announceAt = now + refreshInterval
	if h.announcements <= repeats {
		h.announceAt = now + repeatInterval
	}
}

// Reassert makes the next Hold assign and announce the addresses again. It is for when they were removed by another process, or
// announced by another node.
func (h *Holder) Reassert() { h.expires, h.announcements, h.announceAt = 0, 0, 0 }

// Release removes the addresses. Hold may be called again afterwards.
func (h *Holder) Release() error {
	if !h.held {
		return nil
	}
	if err := Remove(h.addresses); err != nil {
		return err
	}
	h.held = false
	h.Reassert()
	for _, address := range h.addresses {
		h.log.Info("the floating address has been removed", "address", address.String())
	}
	return nil
}

// Remove removes resolved addresses from this machine. An address or interface that does not exist is no error.
func Remove(addresses []Address) error {
	var errs []error
	for _, address := range addresses {
		if err := remove(address); err != nil {
			errs = append(errs, fmt.Errorf("remove the floating address %s: %w", address, err))
		}
	}
	return errors.Join(errs...)
}
