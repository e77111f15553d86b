package control

import (
	"slices"
	"strings"
	"testing"

	controlv1 "github.com/understudy-ha/understudy/proto/gen/understudy/control/v1"
)

func TestUnmetNeedsOfADeployment(t *testing.T) {
	for request, refuses := range map[*controlv1.DeployRequest]bool{{}: true, {DryRun: true}: true, {Force: true}: false, {Previous: true}: false} {
		checked := &controlv1.ReloadResponse{Forecast: []string{"other"}}
		ReportUnmet(checked, "old", false)
		ReportUnmet(checked, "new", true)
		want := []string{"old", "new"}
		if refuses {
			want = want[:1]
		}
		warnings, refusal := judgeUnmet(checked, request)
		if !slices.Equal(warnings, want) || strings.HasPrefix(refusal, "new") != refuses || len(checked.Forecast) != 1 {
			t.Errorf("%v: warnings %q, refusal %q, forecast %q", request, warnings, refusal, checked.Forecast)
		}
	}
}
