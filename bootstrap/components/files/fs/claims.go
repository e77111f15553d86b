package fs

import "sync"

// Claims records the files that this process's consumers have claimed, so that none of them mistakes another's file for one left by a dead
// process. It also lists the open consumers. A nil Claims is empty. It is safe for concurrent use.
type Claims struct {
	mu        sync.Mutex
	owners    map[string]*scan   // guarded by mu; by the path of the claimed file
	released  map[string]*scan   // guarded by mu: the scan that released a file that any other consumer may have
	consumers map[*scan]struct{} // guarded by mu
}

// NewClaims returns an empty Claims.
func NewClaims() *Claims {
	return &Claims{owners: map[string]*scan{}, released: map[string]*scan{}, consumers: map[*scan]struct{}{}}
}

// open registers a consumer; close removes it and releases its files.
func (c *Claims) open(consumer *scan) {
	if c == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.consumers[consumer] = struct{}{}
}

func (c *Claims) close(consumer *scan) {
	if c == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.consumers, consumer)
	for path, owner := range c.owners {
		if owner == consumer {
			delete(c.owners, path)
		}
	}
	for path, owner := range c.released {
		if owner == consumer {
			delete(c.released, path)
		}
	}
}

// take assigns a file to a consumer, and returns false if another consumer has it.
func (c *Claims) take(path string, consumer *scan) bool {
	if c == nil {
		return true
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if owner, taken := c.owners[path]; taken && owner != consumer {
		return false
	}
	c.owners[path] = consumer
	delete(c.released, path)
	return true
}

// release lets other consumers have a file, whose message failed or belongs to another workflow. Without one, consumer takes it again.
func (c *Claims) release(path string, consumer *scan) {
	if c == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.owners[path] == consumer {
		delete(c.owners, path)
		c.released[path] = consumer
	}
}

// forget removes a file that no longer exists.
func (c *Claims) forget(path string, consumer *scan) {
	if c == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.owners[path] == consumer {
		delete(c.owners, path)
	}
	if c.released[path] == consumer {
		delete(c.released, path)
	}
}

// standing is what a consumer may do with a claimed file.
type standing uint8

const (
	// strange: no consumer of this process has it.
	strange standing = iota
	// taken: another one has.
	taken
	// offered: another one has let it go.
	offered
)

func (c *Claims) standing(path string, consumer *scan) standing {
	if c == nil {
		return strange
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if owner, found := c.owners[path]; found && owner != consumer {
		return taken
	}
	if owner, found := c.released[path]; found && owner != consumer {
		return offered
	}
	return strange
}

// wanted reports whether another consumer of the process takes a file with this path.
func (c *Claims) wanted(path string, consumer *scan) bool {
	if c == nil {
		return false
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for other := range c.consumers {
		if other != consumer && other.takes(path) {
			return true
		}
	}
	return false
}
