package host

import (
	"testing"

	"github.com/understudy-ha/understudy/plugins/contract"
)

// A wrong version would convert the mirror's store: needlessly if it is too low, and beyond a rollback if it is too high.
func TestOnlyANodeWithARoleHasAFormatVersion(t *testing.T) {
	for name, c := range map[string]struct {
		report contract.RoleReport
		want   uint32
	}{
		"the plugin is down": {contract.RoleReport{}, 0},
		"starting":           {contract.RoleReport{Role: contract.RoleStarting, Forms: 5}, 0},
		"standby":            {contract.RoleReport{Role: contract.RoleStandby, Forms: 5}, 6},
		"the first version":  {contract.RoleReport{Role: contract.RoleMaster}, 1},
	} {
		if got := formatVersionOf(c.report); got != c.want {
			t.Errorf("%s: version %d, want %d", name, got, c.want)
		}
	}
}
