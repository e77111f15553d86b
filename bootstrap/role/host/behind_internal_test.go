package host

import (
	"testing"

	"github.com/understudy-ha/understudy/plugins/contract"
)

// A rolling update stops the master as soon as a restarted standby reports that it is ready.
func TestMirrorBehind(t *testing.T) {
	inSync, member := contract.MirrorState{InSync: true, Recorded: true}, contract.MirrorState{Recorded: true}
	for name, c := range map[string]struct {
		reports []contract.MirrorState
		behind  bool
	}{
		"no report yet":                       {nil, true},
		"empty":                               {[]contract.MirrorState{{}}, true},
		"restarted with an old set on a disk": {[]contract.MirrorState{member}, true},
		"in sync":                             {[]contract.MirrorState{{}, inSync}, false},
		"its master is silent":                {[]contract.MirrorState{inSync, member}, false},
		"left out of the set":                 {[]contract.MirrorState{inSync, {}}, true},
		"asynchronous":                        {[]contract.MirrorState{{Async: true}}, false},
	} {
		var m mirrorHealth
		for _, s := range c.reports {
			m.record(s)
		}
		if m.behind() != c.behind {
			t.Errorf("%s: behind is %v", name, !c.behind)
		}
	}
	if (mirrorHealth{absent: true}).behind() {
		t.Error("a node without a mirror is behind")
	}
}
