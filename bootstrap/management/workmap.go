package management

import (
	"net/http"

	"github.com/understudy-ha/understudy/bootstrap/management/openapi"
	controlv1 "github.com/understudy-ha/understudy/proto/gen/understudy/control/v1"
)

// The kinds of the parts of the map.
const (
	PartSource   = "source"
	PartWorkflow = "workflow"
	PartQueue    = "queue"
	PartReceiver = "receiver"
)

// serveMap adds the map of the work. Addresses are for viewers, as they are in the history.
func serveMap(rs *routes, source Source) {
	rs.open(openapi.Route{
		Pattern: "GET /map", Summary: "How the workflows connect sources, queues and receivers", Response: openapi.Output[*controlv1.ShowMapResponse](),
	}, func(w http.ResponseWriter, r *http.Request) {
		answer, err := source.ShowMap(r.Context(), &controlv1.ShowMapRequest{})
		withholdAddresses(rs.rightsOf(rs.login.clientOf(r)), answer)
		respond(w, answer, err)
	})
}

// withholdAddresses leaves only the addresses that are linked with a workflow in which the client is a viewer.
func withholdAddresses(client rights, m *controlv1.ShowMapResponse) {
	if client.everywhere.includes(roleViewer) {
		return
	}
	own, linked := map[uint32]bool{}, map[uint32]bool{}
	for i, part := range m.GetParts() {
		own[uint32(i)] = part.Kind == PartWorkflow && client.has(roleViewer, part.Name)
	}
	for _, link := range m.GetLinks() {
		if own[link.From] || own[link.To] {
			linked[link.From], linked[link.To] = true, true
		}
	}
	for i, part := range m.GetParts() {
		if !linked[uint32(i)] && part.Kind != PartWorkflow && part.Kind != PartQueue {
			part.Name, part.Label, part.Server = "", "", ""
		}
	}
}
