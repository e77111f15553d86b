package cluster

import (
	"fmt"
	"syscall"
	"time"
)

// PowerOff freezes every process of every node, calls cut, and kills them. So no process can react to the end of another one, or to
// what cut does to its disk.
func (c *Cluster) PowerOff(cut func()) error {
	// Twice, for a plugin that was started during the first round.
	for range 2 {
		for _, process := range c.leftovers() {
			_ = syscall.Kill(process.pid, syscall.SIGSTOP) // It may have exited.
		}
	}
	cut()
	for range 600 {
		left := c.leftovers()
		if len(left) == 0 {
			for _, node := range c.Nodes {
				node.Kill() // waits until it has been reaped
			}
			return nil
		}
		for _, process := range left {
			killProcess(process.pid)
		}
		time.Sleep(50 * time.Millisecond)
	}
	return fmt.Errorf("processes have survived SIGKILL: %v", c.leftovers())
}
