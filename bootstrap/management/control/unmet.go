package control

import (
	"slices"
	"strings"

	controlv1 "github.com/understudy-ha/understudy/proto/gen/understudy/control/v1"
)

// These begin the lines of a forecast that report what a node lacks for a release. Other nodes read them, so they must not change.
const (
	unmetWarningPrefix = "unmet need: "
	unmetRefusalPrefix = "unmet new need: "
)

// ReportUnmet adds a need that the node does not meet to its check of a deployment.
func ReportUnmet(checked *controlv1.ReloadResponse, text string, refuses bool) {
	prefix := unmetWarningPrefix
	if refuses {
		prefix = unmetRefusalPrefix
	}
	checked.Forecast = append(checked.Forecast, Text(prefix+text))
}

// judgeUnmet takes the unmet needs out of a node's check, and returns them as warnings or as a refusal. A rollback is never refused.
func judgeUnmet(checked *controlv1.ReloadResponse, request *controlv1.DeployRequest) (warnings []string, refusal string) {
	if checked == nil {
		return nil, ""
	}
	var refused []string
	checked.Forecast = slices.DeleteFunc(checked.Forecast, func(line string) bool {
		text, refuses := strings.CutPrefix(line, unmetRefusalPrefix)
		text, warns := strings.CutPrefix(text, unmetWarningPrefix)
		switch {
		case refuses && !request.Force && !request.Previous:
			refused = append(refused, text)
		case refuses || warns:
			warnings = append(warnings, text)
		}
		return refuses || warns
	})
	if len(refused) > 0 {
		refusal = strings.Join(refused, "\n") + " To deploy nevertheless, add --force."
	}
	return warnings, refusal
}
