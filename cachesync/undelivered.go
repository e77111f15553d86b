package cachesync

import "sync"

// undelivered queues notifications until the host fetches them.
type undelivered[T any] struct {
	// most limits the length of the queue; when it is full, the oldest item is dropped. 0 means no limit.
	most  int
	added chan struct{} // signalled after each add
	mu    sync.Mutex    // guards news
	news  []T
}

func newUndelivered[T any](most int) *undelivered[T] {
	return &undelivered[T]{most: most, added: make(chan struct{}, 1)}
}

func (u *undelivered[T]) add(what T) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.most > 0 && len(u.news) >= u.most {
		u.news = u.news[1:]
	}
	u.news = append(u.news, what)
	select {
	case u.added <- struct{}{}:
	default:
	}
}

func (u *undelivered[T]) take() []T {
	u.mu.Lock()
	defer u.mu.Unlock()
	news := u.news
	u.news = nil
	return news
}
