package management

import (
	"cmp"
	"embed"
	"maps"
	"net/http"
	"path"
	"slices"

	"github.com/understudy-ha/understudy/bootstrap/management/openapi"
)

// PagePath is where the web page is. The root redirects to it.
const PagePath = "/ui/"

// pageFiles are the page: HTML, CSS and JavaScript as they are sent.
//
//go:embed page
var pageFiles embed.FS

// pageTypes maps file extensions to content types. Go's default would use the machine's tables, which may differ.
var pageTypes = map[string]string{
	".html": "text/html; charset=utf-8",
	".css":  "text/css; charset=utf-8",
	".js":   "text/javascript; charset=utf-8",
	".svg":  "image/svg+xml",
}

// pagePolicy is the content security policy: the page may load only its own files and call only its own node, so injected scripts do not
// run.
const pagePolicy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; " +
	"base-uri 'none'; form-action 'none'; frame-ancestors 'none'"

// servePage adds the page to the endpoint. It only reads: all that it shows comes from the JSON paths.
func servePage(rs *routes) {
	rs.open(openapi.Route{
		Pattern: "GET /{$}", Summary: "Redirect to the console",
		Statuses: []int{http.StatusFound},
	}, func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Location", "."+PagePath) // relative, for a proxy that serves the node below a path
		w.WriteHeader(http.StatusFound)
	})
	rs.open(openapi.Route{
		Pattern: "GET " + PagePath + "{file...}", Summary: "A file of the console", Response: openapi.Opaque(slices.Collect(maps.Values(pageTypes))...),
	}, func(w http.ResponseWriter, r *http.Request) {
		name := cmp.Or(r.PathValue("file"), "index.html")
		text, err := pageFiles.ReadFile("page/" + name)
		if err != nil {
			http.NotFound(w, r)
			return
		}
		header := w.Header()
		header.Set("Content-Type", pageTypes[path.Ext(name)])
		header.Set("Content-Security-Policy", pagePolicy)
		header.Set("X-Content-Type-Options", "nosniff")
		header.Set("Referrer-Policy", "no-referrer")
		header.Set("Cache-Control", "no-store") // an upgraded node has another page
		_, _ = w.Write(text)
	})
}
