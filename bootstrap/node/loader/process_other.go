//go:build !linux

package loader

// reap waits for the end of the process.
func (p *process) reap() {
	_, _ = p.cmd.Process.Wait()
	p.mu.Lock()
	defer p.mu.Unlock()
	p.reapLocked()
}

// killLocked kills the process, but not its group: once the process has been reaped, the group's id may have been reused. Go tracks whether
// the process itself has been reaped.
func (p *process) killLocked() {
	_ = p.cmd.Process.Kill()
}
