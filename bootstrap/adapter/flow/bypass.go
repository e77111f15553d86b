package flow

// Bypassed returns the ids of the services that were added after a message was recorded, at places that it is already beyond.
func (p *Policy) Bypassed(b Bookmark) (ids []string) {
	old, damaged := parseRoute(b.Route)
	route, next, held := p.Locate(b)
	if damaged != nil || held != nil {
		return nil
	}
	for i, from := range align(old, p).from {
		if from == unmatched && (i < next || route.Stations[i].behind) {
			ids = append(ids, p.Services[i].ID)
		}
	}
	return ids
}
