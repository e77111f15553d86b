package interlok

import (
	"net/url"
	"regexp"
	"slices"
	"strings"
)

// jdbcURL matches the URL of a database that the connector sql has: its kind, its hosts with the database, and its parameters.
var jdbcURL = regexp.MustCompile(`^jdbc:(postgresql|mysql|mariadb)://([^?@]+)(?:\?(.*))?$`)

// sqlConnection returns the options of the connector sql for a JDBC connection, which may be a shared one.
func sqlConnection(s *scope, connection *element) *object {
	e := s.connection(connection)
	if !slices.Contains([]string{"jdbc-connection", "jdbc-pooled-connection", "advanced-jdbc-pooled-connection"}, e.kind()) {
		if e == nil {
			connection.gap("a JDBC connection is needed here")
		}
		e.unsupported("this connection is not supported for JDBC")
		return fields("url", "")
	}
	// The connector has its own pool, checks its connections, and runs each message in a transaction.
	e.ignore("driver-imp", "auto-commit", "debug-mode", "always-validate-connection", "test-statement", "connection-attempts",
		"connection-retry-interval", "connection-error-handler", "connection-acquire-wait", "minimum-pool-size", "acquire-increment",
		"idle-connection-test-period", "max-idle-time")
	connections := poolLimit(e)
	at, user, password := e.required("connect-url"), e.ref("username", ""), secret(e.child("password"))
	match := jdbcURL.FindStringSubmatch(strings.TrimSpace(at.ownText()))
	if match == nil {
		at.gap("this database is not supported; supported: jdbc:postgresql://, jdbc:mysql:// and jdbc:mariadb://")
		e.ignore("connection-properties")
		return fields("url", "")
	}
	parameters, err := url.ParseQuery(match[3])
	if err != nil {
		at.gap("the parameters of the URL are not percent-encoded correctly")
	}
	for _, p := range e.distinctPairs("connection-properties") {
		value := printable(s.resolve(p.value))
		if parameters.Has(p.key) && parameters.Get(p.key) != value {
			p.at.gap("the URL has another value for %s, and drivers differ in which they use; remove one", p.key)
		}
		parameters.Set(p.key, value)
	}
	scheme := "mysql"
	if match[1] == "postgresql" {
		scheme = "postgres"
		e.differs("a session has the time zone of the server, not that of this machine")
	}
	login := ""
	if user != "" {
		login = strings.TrimSuffix(urlEncoded(user)+":"+urlEncoded(password), ":") + "@"
	}
	config := fields("url", scheme+"://"+login+match[2]+sqlParameters(at, scheme, parameters))
	return config.setIf(connections > 0, "connections", connections)
}

// poolLimit reads the settings of a pool, and returns its size, or 0 for the default.
func poolLimit(e *element) int {
	size := e.integer("maximum-pool-size", 0)
	for _, p := range e.distinctPairs("connection-pool-properties") {
		switch strings.ToLower(p.key) {
		case "maxpoolsize":
			size = p.at.integer("value", 0)
		case "jdbcurl", "user", "password", "overridedefaultuser", "overridedefaultpassword", "connectioncustomizerclassname":
			p.at.gap("the pool's property %s changes the database, the login or the session, and is not supported", p.key)
		default:
			p.at.differs("the pool's property %s has no effect", p.key)
		}
	}
	return size
}

func urlEncoded(text string) string {
	return rewrite(text,
		func(piece string) string { return strings.ReplaceAll(url.QueryEscape(piece), "+", "%20") },
		func(name string) string { return reference(name + "|urlencode") })
}

// sqlParameters converts the parameters of a JDBC driver to the query of our URL.
func sqlParameters(at *element, scheme string, given url.Values) string {
	query := url.Values{}
	for name := range given {
		value := given.Get(name)
		switch scheme + " " + name {
		case "postgres sslmode":
			query.Set(name, value)
		case "postgres ssl":
			if value != "false" && !given.Has("sslmode") {
				query.Set("sslmode", "verify-full")
			}
		case "postgres currentSchema":
			query.Set("search_path", value)
		case "postgres ApplicationName":
			query.Set("application_name", value)
		case "mysql useSSL":
			if value == "true" {
				query.Set("tls", "true")
			}
		case "mysql autoReconnect", "mysql useUnicode", "mysql allowPublicKeyRetrieval", "postgres tcpKeepAlive":
		default:
			at.gap("the driver's parameter %s is not supported", name)
		}
	}
	return strings.TrimSuffix("?"+query.Encode(), "?")
}
