package management

import (
	"net/netip"
	"sync"
	"time"

	"golang.org/x/time/rate"
)

const (
	// freeGuesses is how many wrong tokens in a row an address may give, guessEvery how long it waits for each further one.
	freeGuesses = 5
	guessEvery  = 10 * time.Second
	// maxGuessers bounds the addresses that are remembered; beyond that, new ones share one budget.
	maxGuessers = 1000
)

// guesses slows down clients that try wrong tokens. The zero value is ready.
type guesses struct {
	mu       sync.Mutex // held while a token is looked up, so that guesses at the same time count one by one
	budgets  map[netip.Prefix]*rate.Limiter
	overflow *rate.Limiter
}

// try looks a token up, unless the address has given too many wrong ones; wait is then how long until it may try again.
func (g *guesses) try(address netip.Addr, now time.Time, right func() bool) (ok bool, wait time.Duration) {
	g.mu.Lock()
	defer g.mu.Unlock()
	budget := g.budget(address, now)
	if left := budget.TokensAt(now); left < 1 {
		return false, time.Duration((1 - left) * float64(guessEvery))
	}
	if right() {
		return true, 0
	}
	budget.AllowN(now, 1)
	return false, 0
}

func (g *guesses) budget(address netip.Addr, now time.Time) *rate.Limiter {
	bits := 32
	if address = address.Unmap(); address.Is6() {
		bits = 64 // a single machine has as many addresses
	}
	network, _ := address.WithZone("").Prefix(bits) // the zero one for an address that is none
	if budget := g.budgets[network]; budget != nil {
		return budget
	}
	for other, budget := range g.budgets {
		if budget.TokensAt(now) >= freeGuesses {
			delete(g.budgets, other)
		}
	}
	fresh := rate.NewLimiter(rate.Every(guessEvery), freeGuesses)
	if g.budgets == nil {
		g.budgets, g.overflow = map[netip.Prefix]*rate.Limiter{}, rate.NewLimiter(rate.Every(guessEvery), freeGuesses)
	}
	if len(g.budgets) >= maxGuessers {
		return g.overflow
	}
	g.budgets[network] = fresh
	return fresh
}
