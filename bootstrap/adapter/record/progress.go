package record

import (
	"maps"
	"slices"
	"strings"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
)

// TakeoversSinceProgress returns, for each message with a ProgressNote among the entries, how many masters have died since a receiver has
// confirmed a further part of it. Another write of a known part does not count: a branch that adds the time to the content makes one in
// every attempt, and a poison part behind it would never be found.
func TakeoversSinceProgress(entries []ports.Entry) map[string]int {
	pages := map[string]map[int]string{} // by message, and by the takeovers since they were written
	for i := range entries {
		e := &entries[i]
		memo := ParseMemo(e.MessageID)
		if !strings.HasPrefix(memo.Key, progressPrefix) {
			continue
		}
		if pages[memo.MessageID] == nil {
			pages[memo.MessageID] = map[int]string{}
		}
		pages[memo.MessageID][e.Takeovers] += string(e.Payload)
	}
	since := map[string]int{}
	for id, byAge := range pages {
		text, known := "", 0
		for _, takeovers := range slices.Backward(slices.Sorted(maps.Keys(byAge))) {
			text += byAge[takeovers]
			parts := ports.ParsePartWrites("", text).Len()
			if parts > known {
				since[id], known = takeovers, parts
			}
		}
	}
	return since
}
