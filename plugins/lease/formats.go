package lease

import "slices"

// unrecordedFormat is the newest format of the releases that write no Record.Formats: that of 0.5.0.
const unrecordedFormat = 4

// Formats maps node ids to the newest format that each node supports. The values are those of cluster.HostReport.Forms.
type Formats map[string]uint32

// Formats returns the formats in the key, which the caller must not change. If an older release has written the key, every node that it
// names counts as one of that release.
func (m *Machine) Formats() Formats {
	r := &m.key.record
	if len(r.Formats) > 0 || r.Node == "" || r.Session == ForeignSession {
		return r.Formats
	}
	assumed := Formats{r.Node: unrecordedFormat}
	for _, id := range slices.Concat(r.Set.Members, r.Set.Before) {
		assumed[id] = unrecordedFormat
	}
	return assumed
}
