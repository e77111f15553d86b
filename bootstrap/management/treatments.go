package management

import (
	"net/http"
	"strings"
)

// treatment is how a route serves a user who is limited to channels.
type treatment int

const (
	// undeclared routes refuse such a user, and fail TestEveryRouteWithALimit.
	undeclared treatment = iota
	// public routes have nothing that a client without a login may not see.
	public
	// byChannel routes read and change messages only through contentFor, and withhold what rightsOf does not allow.
	byChannel
	// wholeCluster routes require a role that cannot be limited.
	wholeCluster
)

// treatments has every route except the probes.
var treatments = map[string]treatment{
	"GET /{$}":                 public,
	"GET /ui/{file...}":        public,
	"GET /openapi.json":        public,
	"GET /login":               public,
	"POST /login":              public,
	"POST /logout":             public,
	"GET /login/oidc":          public,
	"GET /login/oidc/callback": public,
	"GET /activity":            public,
	"GET /incidents":           public,
	"GET /takeovers":           public,

	"GET /status":              byChannel,
	"GET /map":                 byChannel,
	"GET /profile":             byChannel,
	"GET /workflow":            byChannel,
	"GET /workflow/definition": byChannel,
	"GET /releases":            byChannel,
	"GET /payload":             byChannel,
	"GET /watch":               byChannel,
	"GET /history":             byChannel,
	"GET /history/show":        byChannel,
	"POST /history/resend":     byChannel,
	"GET /failed":              byChannel,
	"GET /failed/list":         byChannel,
	"GET /failed/show":         byChannel,
	"POST /failed/edit":        byChannel,
	"POST /failed/retry":       byChannel,
	"POST /failed/retry-batch": byChannel,
	"POST /failed/drop":        byChannel,
	"GET /inflight":            byChannel,
	"GET /inflight/active":     byChannel,
	"GET /inflight/list":       byChannel,
	"GET /inflight/show":       byChannel,
	"POST /inflight/release":   byChannel,
	"POST /inflight/fail":      byChannel,
	"POST /inflight/drop":      byChannel,

	"GET /audit":              wholeCluster,
	"POST /counters":          wholeCluster,
	"POST /deploy":            wholeCluster,
	"POST /handover":          wholeCluster,
	"POST /history/erase":     wholeCluster,
	"POST /pause":             wholeCluster,
	"POST /plugins/attach":    wholeCluster,
	"POST /plugins/detach":    wholeCluster,
	"POST /program":           wholeCluster,
	"POST /resume":            wholeCluster,
	"POST /worker":            wholeCluster,
	"POST /workflow/changes":  wholeCluster,
	"POST /workflow/position": wholeCluster,
	"POST /workflow/start":    wholeCluster,
	"POST /workflow/stop":     wholeCluster,
}

func treatmentOf(pattern string) treatment {
	_, path, _ := strings.Cut(pattern, " ")
	if _, isProbe := probes[path]; isProbe {
		return public
	}
	return treatments[pattern]
}

// refuseLimited guards a route without a treatment.
func (rs *routes) refuseLimited(serve http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if rs.login.clientOf(r).isLimited() {
			(&refusal{code: http.StatusForbidden, text: "this route is not available to a user who is limited to channels"}).write(w)
			return
		}
		serve(w, r)
	}
}
