package management

import (
	"net"
	"net/http"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"
)

// privateSuffixes end names that the public DNS cannot serve, so that no website can have one.
var privateSuffixes = []string{".localhost", ".local", ".internal", ".home.arpa", ".svc"}

// proxyHeaders are those that reverse proxies add to a request.
var proxyHeaders = []string{"Forwarded", "X-Forwarded-For", "X-Forwarded-Host", "X-Forwarded-Proto", "X-Real-Ip", "Via"}

// hostCheck protects against DNS rebinding: a website points its own name at this endpoint, and then reads the answers through an
// operator's browser. The Host header of such a request has the website's name.
type hostCheck struct {
	// names are allowed, in lower case. One that begins with * allows every name that ends with the rest.
	names []string
	// configured says that the operator has listed the names, so that every request can be checked.
	configured bool
}

func newHostCheck(options HTTPOptions) hostCheck {
	listen, _, _ := net.SplitHostPort(options.Listen)
	machine, _ := os.Hostname() // without it the other names remain
	check := hostCheck{configured: len(options.Hosts) > 0}
	for _, name := range append([]string{listen, machine}, options.Hosts...) {
		check.names = append(check.names, canonicalHost(name))
	}
	return check
}

func canonicalHost(name string) string { return strings.ToLower(strings.TrimSuffix(name, ".")) }

// guard passes on the requests that the check allows.
func (c hostCheck) guard(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !c.allows(r) {
			refused := refusal{code: http.StatusForbidden, text: "this host name is not allowed; use the node's IP address, or add the name to management.hosts"}
			refused.write(w)
			return
		}
		next.ServeHTTP(w, r)
	})
}

func (c hostCheck) allows(r *http.Request) bool {
	name, port, err := net.SplitHostPort(r.Host)
	if err != nil {
		name, port = strings.Trim(r.Host, "[]"), "80"
	}
	if c.allowsName(canonicalHost(name)) {
		return true
	}
	if c.configured {
		return false
	}
	local, isTCP := r.Context().Value(http.LocalAddrContextKey).(*net.TCPAddr)
	switch {
	case r.TLS != nil: // a browser refuses the certificate under the website's name
		return true
	case isTCP && !local.IP.IsLoopback(): // only the operator knows the node's names on the network
		return true
	}
	// A script can forge the headers of a proxy, but its browser puts the port that it connects to into Host.
	proxied := slices.ContainsFunc(proxyHeaders, func(header string) bool { return r.Header.Get(header) != "" })
	return proxied && isTCP && port != strconv.Itoa(local.Port)
}

func (c hostCheck) allowsName(name string) bool {
	if _, err := netip.ParseAddr(name); err == nil || !strings.Contains(name, ".") {
		return true
	}
	return slices.ContainsFunc(privateSuffixes, func(suffix string) bool { return strings.HasSuffix(name, suffix) }) ||
		slices.ContainsFunc(c.names, func(allowed string) bool {
			suffix, wildcard := strings.CutPrefix(allowed, "*")
			return name == allowed || wildcard && strings.HasSuffix(name, suffix)
		})
}
