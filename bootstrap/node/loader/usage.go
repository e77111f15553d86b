package loader

import (
	"context"
	"os"

	"github.com/understudy-ha/understudy/plugins/contract"
)

// ResidentBytes is how much memory the plugin has in use (RSS); 0 if it has ended, or where the system does not report it.
func (p *Plugin) ResidentBytes() int64 {
	p.process.mu.Lock()
	defer p.process.mu.Unlock()
	if p.process.reaped {
		return 0 // the number may be another's by now
	}
	return residentBytes(p.PID)
}

// Answers queries the plugin's services as a liveness check, and reports whether it responds before ctx ends.
func (p *Plugin) Answers(ctx context.Context) bool {
	_, err := contract.Served(ctx, p.conn, p.Name)
	return err == nil || ctx.Err() == nil
}

// Services lists what the plugin serves: some of agent, failover, cachesync, components.
func (p *Plugin) Services() []string { return p.services() }

// Replaced reports whether the file in the lib folder differs from the running one, which means that an upgrade awaits a restart.
func (p *Plugin) Replaced() bool {
	now, err := os.Stat(p.Path)
	if err != nil || p.file == nil {
		return false
	}
	return !os.SameFile(now, p.file) || !now.ModTime().Equal(p.file.ModTime()) || now.Size() != p.file.Size()
}
