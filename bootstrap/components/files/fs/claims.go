package fs

import (
	"maps"
	"sync"
)

// Claims records the files that this process's consumers have claimed, so that none of them mistakes another's file for one left by a dead
// process. It is safe for concurrent use.
type Claims struct {
	mu     sync.Mutex
	owners map[string]ownership // guarded by mu; by the path of the claimed file
	latest map[string]string    // guarded by mu; the latest of those paths, by the path before the claim
}

type ownership struct {
	consumer *folder
	// offered is set if the message has failed or belongs to another workflow, so that any consumer may take the file.
	offered bool
}

// NewClaims returns an empty Claims.
func NewClaims() *Claims {
	return &Claims{owners: map[string]ownership{}, latest: map[string]string{}}
}

func (c *Claims) close(consumer *folder) {
	c.mu.Lock()
	defer c.mu.Unlock()
	maps.DeleteFunc(c.owners, func(_ string, owner ownership) bool { return owner.consumer == consumer })
	maps.DeleteFunc(c.latest, func(_, path string) bool { return c.owners[path].consumer == nil })
}

// hasOther reports whether another consumer has a file that was claimed from this path.
func (c *Claims) hasOther(original string, consumer *folder) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	owner, known := c.owners[c.latest[original]]
	return known && owner.consumer != consumer
}

// take assigns a file to a consumer, unless another one works on it. A file without an owner in this process is taken only with unowned.
func (c *Claims) take(path string, consumer *folder, unowned bool) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	owner, known := c.owners[path]
	free := owner.offered || owner.consumer == consumer || !known && unowned
	if free {
		c.owners[path], c.latest[originalName(path)] = ownership{consumer: consumer}, path
	}
	return free
}

func (c *Claims) offer(path string, consumer *folder) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.owners[path].consumer == consumer {
		c.owners[path] = ownership{consumer, true}
	}
}

// forget removes a file that no longer exists.
func (c *Claims) forget(path string, consumer *folder) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.owners[path].consumer == consumer {
		delete(c.owners, path)
		if original := originalName(path); c.latest[original] == path {
			delete(c.latest, original)
		}
	}
}
