package node

import (
	"fmt"
	"os"
	"path/filepath"

	"github.com/understudy-ha/understudy/bootstrap/role/host"
	"github.com/understudy-ha/understudy/internal/durable"
	"github.com/understudy-ha/understudy/plugins/contract"
)

// historyFile, in the data folder, has the newest term of the mirror.
const (
	historyFile   = "mirror-term"
	historyFormat = "%d %q\n"
)

// history reads and writes that file. It only serves a warning, so a file that is missing or damaged counts as empty.
func (r *runner) history() host.History {
	path := filepath.Join(r.setup.cfg.DataDir, historyFile)
	h := host.History{Save: func(term contract.Term) {
		if err := durable.WriteFile(path, fmt.Appendf(nil, historyFormat, term.Number, term.Node)); err != nil {
			r.log.Warn("the term of the mirror could not be saved; after a restart this node may not notice that messages are missing", "error", err)
		}
	}}
	if text, err := os.ReadFile(path); err == nil {
		if _, err := fmt.Sscanf(string(text), historyFormat, &h.Last.Number, &h.Last.Node); err != nil {
			h.Last = contract.Term{}
		}
	}
	return h
}

// unclean reports whether the election may promote a node whose mirror is not in sync.
func (s *setup) unclean() bool {
	if value := s.cfg.Properties()["failover.unclean"]; value != "" {
		return value == "true"
	}
	return s.cfg.FailoverMembers == 0 && len(leased(s.cfg)) == 0
}

// gapWarning is the warning of a master that may lack messages of its predecessor.
func gapWarning(gap string) string {
	return "THIS NODE LEADS WITHOUT THE MESSAGES OF ITS PREDECESSOR: " + gap + "; any that were in flight are missing, unless their source " +
		"redelivers them or a node that has them returns"
}
