package health

import (
	"slices"
	"strings"
	"time"
)

// ZoneOf describes the zone of a time by its offsets in January and July, because one zone has many names.
func ZoneOf(now time.Time) string {
	offset := func(month time.Month) string {
		return time.Date(now.Year(), month, 1, 0, 0, 0, 0, now.Location()).Format("-07:00")
	}
	return "UTC" + strings.Join(slices.Compact([]string{offset(time.January), offset(time.July)}), "/")
}

// zones reports nodes that would give different local times.
func zones(reports []Report) []Reason {
	var nodes, found []string
	for _, r := range reports {
		if r.Zone != "" {
			nodes, found = append(nodes, r.Node+" has "+r.Zone), append(found, r.Zone)
		}
	}
	if len(slices.Compact(found)) < 2 {
		return nil
	}
	slices.Sort(nodes)
	return []Reason{{
		Code: TimeZone, Level: Degraded, Text: "a takeover can change the local times in schedules and messages: " + strings.Join(nodes, ", "),
		Remedy: "Give all nodes one time zone, for example with the environment variable TZ, and restart those that you change.",
	}}
}
