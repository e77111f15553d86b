package cli

import (
	"strings"
	"testing"
	"time"

	controlv1 "github.com/understudy-ha/understudy/proto/gen/understudy/control/v1"
)

func TestPositionInTheFutureIsPointedOut(t *testing.T) {
	const wallClock = "2006-01-02T15:04:05.999"
	now := time.Now().UTC()
	for value, want := range map[string]bool{
		now.Add(time.Hour).Format(time.RFC3339Nano):           true,
		now.AddDate(1, 0, 0).Format(wallClock):                true,
		now.In(time.FixedZone("", 7200)).Format(time.RFC3339): false,
		now.Add(13 * time.Hour).Format(wallClock):             false,
		"99999999999": false,
		"":            false,
	} {
		position := &controlv1.ReadPosition{Value: value}
		var out strings.Builder
		if err := printPosition(&out, &controlv1.WorkflowPositionResponse{Position: position}); err != nil {
			t.Fatal(err)
		}
		for _, text := range []string{out.String(), positionText(position)} {
			if strings.Contains(text, "in the future") != want {
				t.Errorf("%q: %s", value, text)
			}
		}
	}
}
