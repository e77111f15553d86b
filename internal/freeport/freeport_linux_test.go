package freeport

import "testing"

// Each allocator stands for a process. Without reservations two of 40 would almost always draw the same block.
func TestProcessesGetDifferentPorts(t *testing.T) {
	allocators := make([]allocator, 40)
	given := map[int]bool{}
	for i := range allocators {
		a := &allocators[i]
		t.Cleanup(func() {
			for _, lock := range a.locks {
				_ = lock.Close()
			}
		})
		for range blockSize + 1 {
			port, err := a.find()
			if err != nil || given[port] {
				t.Fatalf("port %d, given before: %t, error: %v", port, given[port], err)
			}
			given[port] = true
		}
	}
}
