package fs

import (
	"path/filepath"
	"regexp"
	"strings"

	"github.com/understudy-ha/understudy/bootstrap/components/files"
	"github.com/understudy-ha/understudy/plugins/component"
)

// claimSuffix is the suffix of claimed files: those being processed, and those that a crashed node has left.
const claimSuffix = files.ClaimSuffix

// markSize is the length of the mark in the name of a claimed file.
const markSize = len("_wip") + 12

var mark = regexp.MustCompile(`_wip[0-9a-f]{12}`)

// isClaimed reports whether a path below the folder is that of a claimed file.
func isClaimed(entry string) bool { return strings.HasSuffix(entry, claimSuffix) }

// originalName is the name under which the file of an entry was put into the folder.
func originalName(entry string) string {
	name := strings.TrimSuffix(entry, claimSuffix)
	if !strings.Contains(name, "_wip") { // says no faster than the expression
		return name
	}
	dir, base := filepath.Split(name)
	if at := mark.FindStringIndex(base); at != nil {
		base = base[:at[0]] + base[at[1]:]
	}
	return dir + base
}

// claimedName returns the name of a file once it is claimed. number is a unique tag of 12 hexadecimal digits. It is placed so that the
// filter still matches, because older versions apply the filter to the tagged name when they recover the file. A name that is too long gets
// no tag. Nor does a name where no position matches the filter, while the cluster has such older nodes.
func claimedName(name, number string, filter *files.Filter, forms component.Format) string {
	dir, base := filepath.Split(name)
	if len(base)+markSize+len(claimSuffix) > files.MaxName {
		return name + claimSuffix
	}
	stem, rest := base, ""
	if dot := strings.IndexByte(base, '.'); dot > 0 {
		stem, rest = base[:dot], base[dot:]
	}
	insert := "_wip" + number
	places := []string{dir + stem + insert + rest, dir + insert + base, dir + base + insert}
	for _, place := range places {
		if filter.Matches(place) {
			return place + claimSuffix
		}
	}
	if forms < component.FormatParts {
		return name + claimSuffix
	}
	return places[0] + claimSuffix
}

// begunFirst orders the claims of an earlier master. It may have claimed a file ahead, which must not overtake the messages in flight.
func (s *scan) begunFirst(claims []string) []string {
	s.inOrder(claims)
	var begun, others []string
	for _, claim := range claims {
		path := s.path(claim)
		found, err := look(path)
		if err == nil && s.host.InFlight(s.config.MessageID(found.messageID(strings.TrimSuffix(path, claimSuffix)), found.size)) {
			begun = append(begun, claim)
		} else {
			others = append(others, claim)
		}
	}
	return append(begun, others...)
}
