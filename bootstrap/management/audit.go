package management

import (
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/management/openapi"
	auditv1 "github.com/understudy-ha/understudy/proto/gen/understudy/audit/v1"
)

// serveAudit adds the list of changes.
func serveAudit(rs *routes, source Source) {
	rs.restricted(openapi.Route{
		Pattern: "GET /audit", Summary: "The audit trail", Response: openapi.Output[*auditv1.ListAuditResponse](),
		Query: []openapi.Parameter{{Name: "q", Meaning: "A text to search for"}, sinceParameter, untilParameter, limitParameter},
	}, roleAdministrator, func(w http.ResponseWriter, r *http.Request, _ operator) {
		request, err := auditRequest(r.URL.Query(), time.Now())
		if err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		list, err := source.ListAudit(r.Context(), request)
		respond(w, list, err)
	})
}

func auditRequest(query url.Values, now time.Time) (request *auditv1.ListAuditRequest, err error) {
	request = &auditv1.ListAuditRequest{}
	for name := range query {
		switch value := query.Get(name); name {
		case "q":
			request.Text = value
		case "since":
			request.SinceUnixNano, err = ParseTime(value, now)
		case "until":
			request.UntilUnixNano, err = ParseTime(value, now)
		case "limit":
			var limit uint64
			limit, err = strconv.ParseUint(value, 10, 32)
			request.Limit = uint32(limit)
		default:
			return nil, fmt.Errorf("unknown parameter %q; want q, since, until or limit", name)
		}
		if err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
	}
	return request, nil
}
