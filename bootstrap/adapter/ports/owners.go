package ports

import "sync"

// Owners records which component was the first to write a message to a target, such as a file. It is safe for concurrent use.
type Owners struct {
	mu    sync.Mutex
	first map[string]string
}

// Take gives a free target to the component with this path, and returns the owner of the target. o may be nil.
func (o *Owners) Take(target, path string) string {
	if o == nil {
		return path
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if owner, taken := o.first[target]; taken {
		return owner
	}
	if o.first == nil {
		o.first = map[string]string{}
	}
	o.first[target] = path
	return path
}
