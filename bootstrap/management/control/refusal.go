package control

import (
	"strings"

	controlv1 "github.com/understudy-ha/understudy/proto/gen/understudy/control/v1"
)

// refusalPrefix begins a line of a forecast. Other nodes read it, so it must not change.
const refusalPrefix = "the reload would be refused: "

// ForecastError is a refusal that a dry run prints without failing.
type ForecastError struct{ Reason error }

func (e *ForecastError) Error() string { return Text(refusalPrefix + e.Reason.Error()) }

// RefusalIn returns the reasons of the ForecastErrors of a dry run, or "".
func RefusalIn(checked *controlv1.ReloadResponse) string {
	var reasons []string
	for _, line := range checked.GetForecast() {
		if reason, is := strings.CutPrefix(line, refusalPrefix); is {
			reasons = append(reasons, reason)
		}
	}
	return strings.Join(reasons, "\n")
}
