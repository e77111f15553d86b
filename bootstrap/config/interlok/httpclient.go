package interlok

import (
	"slices"
	"strings"
	"time"
)

// requestTimeout is used where Interlok would wait for ever.
const requestTimeout = 5 * time.Minute

const okHTTP = "okhttp-http-producer"

func httpProducer(s *scope, e, connection *element, final bool) producer {
	s.release(connection)
	e.ignore("ignore-reply-metadata")
	config := producerRequest(s, e)
	if e.kind() == okHTTP && !final {
		return producer{before: call(s, e, config)}
	}
	e.ignore("response-header-handler") // the other producers discard the response
	return producer{kind: "http", config: config.setIf(!final, "split_response", false)}
}

// producerRequest reads the request of one of the HTTP producers.
func producerRequest(s *scope, e *element) *object {
	for name, payload := range map[string]string{"request-body": "input", "response-body": "output"} {
		if body := e.child(name); body != nil && !strings.HasSuffix(body.kind(), "-payload-data-"+payload+"-parameter") &&
			body.kind() != "stream-payload-"+payload+"-parameter" {
			body.unsupported("only the payload is supported as the body")
		}
	}
	url := produceTarget(e, "url")
	address := interpolate(url.expression(s))
	if len(url.keys) == 0 {
		address = template(url.text, url.expression(s))
	}
	verb, alwaysSends := requestMethod(e.child("method-provider")), e.boolean("always-send-payload", false)
	if alwaysSends && e.kind() == "standard-http-producer" { // Java's client turns a GET with a body into a POST
		if verb == "GET" {
			verb = "POST"
			e.differs("as in Interlok, always-send-payload makes the GET a POST")
		} else if code, dynamic := strings.CutSuffix(verb, " }"); dynamic {
			verb = code + `.replace_all("GET", "POST") }`
		}
	}
	config := request(s, e, address, verb, contentType(s, e.child("content-type-provider"), "text/plain"))
	if alwaysSends && verb != "TRACE" {
		config.remove("body_verbs")
		config.setIf(verb == "GET" || verb == "HEAD" || strings.HasPrefix(verb, "${"), "get_body", true)
	}
	anyStatus, follows := e.boolean("ignore-server-response-code", false), e.boolean("allow-redirect", true)
	if e.kind() == okHTTP && !anyStatus {
		e.differs("a status other than 2xx fails the message; Interlok ignores it, as ignore-server-response-code does here")
	}
	if e.kind() == okHTTP {
		e.differs("content keeps its bytes in both directions; OkHttp converts it as text, and adds charset=utf-8 to a Content-Type without one")
		if login := e.child("authenticator"); !follows || login != nil && login.kind() != "http-no-authentication" {
			e.differs("authenticator and allow-redirect apply; Interlok ignores them for this producer")
		}
	}
	return config.setIf(anyStatus, "any_status", true).setIf(!follows, "follow_redirects", false).
		setIf(!follows && !anyStatus, "drop_on", []any{300, 301, 302, 303, 304, 305, 307, 308}) // a service would take these for answers
}

func requestMethod(e *element) string {
	switch e.kind() {
	case "", "http-configured-request-method":
		return strings.TrimSpace(e.text("method", "POST"))
	case "http-metadata-request-method":
		return interpolate(metadataOr(e.required("metadata-key").ownText(), e.text("default-method", "POST")) + ".uppercase()")
	}
	e.unsupported("this method provider is not supported")
	return "POST"
}

// request returns the options that producers and services have in common. As in Interlok, values in the URL are not escaped.
func request(s *scope, e *element, url, verb, contentType string) *object {
	config, headers, withBody := fields("url", url, "verb", verb), fields(), []string{"POST", "PUT", "PATCH"}
	if e.kind() == okHTTP {
		withBody = append(withBody, "DELETE", "OPTIONS")
	}
	config.setIf(!slices.Contains(withBody, verb), "body_verbs", withBody).set("headers", headers)
	addHeaders(s, e.child("request-header-provider"), headers, config, "metadata")
	checkEngineKeys(s, e.child("request-header-provider"))
	configured := slices.ContainsFunc(headers.keys, func(name string) bool { return strings.EqualFold(name, "Content-Type") })
	if contentType != "" {
		setHeader(headers, "Content-Type", contentType)
	} else if javaClient := e.kind() == "standard-http-producer" || e.kind() == "http-request-service"; javaClient && verb == "POST" &&
		!configured && config.get("metadata") == nil {
		headers.set("Content-Type", "application/x-www-form-urlencoded")
	}
	switch login := s.flow.token.apply(e, config); login.kind() {
	case "", "http-no-authentication":
	case "http-configured-username-password", "http-dynamic-authorization-header":
		user := login.ref("username", "")
		if expression(s, login, user) != quote(user) {
			login.gap("a user name that depends on the message is not supported")
		}
		config.set("basic_auth", fields("enabled", true, "username", user, "password", secret(login.child("password"))))
		if login.kind() == "http-configured-username-password" {
			login.differs("the password is sent with the first request, by basic authentication")
		}
	case "http-configured-authorization-header", "apache-http-configured-authorization-header":
		value := login.required("header-value").ownRef()
		headers.set("Authorization", template(value, expression(s, login, value)))
	case "http-metadata-authorization-header", "apache-http-metadata-authorization-header":
		headers.set("Authorization", interpolate(metadataOr(login.required("metadata-key").ownText(), "")))
	default:
		login.unsupported("this authenticator is not supported")
	}
	timeout := requestTimeout
	if read := e.duration("read-timeout", 0); read > 0 {
		timeout = read + e.duration("connect-timeout", 0)
	}
	e.ignore("connect-timeout")
	if strings.HasSuffix(e.kind(), "-service") || e.boolean("allow-redirect", true) {
		e.differs("after a redirect with status 301, 302 or 303, a GET has no Content-Type, and a request with a body fails the message")
	}
	return config.set("timeout", timeout).set("retries", 0)
}

func requestService(s *scope, e *element) []step {
	url, method, contentType := strings.TrimSpace(e.required("url").ownRef()), e.text("method", "POST"), e.ref("content-type", "text/plain")
	verb := strings.ToUpper(strings.TrimSpace(method))
	if value := expression(s, e, method); value != quote(method) {
		verb = interpolate("(" + value + ").uppercase()")
	}
	config := request(s, e, template(url, expression(s, e, url)), verb, template(contentType, expression(s, e, contentType)))
	return withID(e, call(s, e, config))
}

func requestor(s *scope, e *element) []step {
	producer, connection := e.required("producer"), s.connection(e.child("connection"))
	if !strings.HasSuffix(producer.kind(), "-http-producer") || producerTable()[producer.kind()] == nil {
		producer.unsupported("this producer is not supported in a standalone-requestor")
		s.release(connection)
		e.ignore("reply-timeout")
		return nil
	}
	s.release(connection)
	messageFactory(producer)
	producer.ignore("unique-id", "ignore-reply-metadata") // the response is written into the message itself
	config := producerRequest(s, producer)
	if timeout := e.child("reply-timeout"); strings.TrimSpace(timeout.text("interval", "")) == "-1" {
		timeout.close()
	} else if limit := e.duration("reply-timeout", 0); limit > 0 {
		config.set("timeout", limit)
	}
	return withID(e, call(s, producer, config))
}

// call returns the steps that replace the content by the response to a request.
func call(s *scope, e *element, config *object) []step {
	apache := strings.HasPrefix(e.kind(), "apache-")
	config.set("split_response", false).setIf(apache, "keep_content", true)
	handler := e.child("response-header-handler")
	switch strings.TrimPrefix(strings.Replace(handler.kind(), "okhttp-", "http-", 1), "apache-") {
	case "", "http-discard-response-headers":
	case "http-response-headers-as-metadata":
		prefix := handler.text("metadata-prefix", "")
		names := spellings(s, prefix)
		if apache {
			handler.differs("the values of a repeated header are joined by tabs; Interlok keeps the last")
		} else if e.kind() == okHTTP {
			handler.differs("headers are stored under names such as Location; OkHttp writes them in lower case")
		}
		config.set("response_headers", fields("enabled", true, "prefix", prefix, "separator", handler.text("metadata-separator", "\t")).setIf(len(names) > 0, "spellings", names))
	default:
		handler.unsupported("this handler is not supported")
	}
	lines := []string{"meta adphttpresponse = @http_status_code.string()", "meta http_status_code = deleted()"}
	if e.kind() == okHTTP {
		if lines = lines[1:]; s.mentions("adphttpresponse") {
			e.differs("as in Interlok, this producer does not set the metadata adphttpresponse")
		}
	}
	if !s.mentions("content-type") { // the workflow's own metadata of that name must stay
		config.set("extract_headers", fields("include_patterns", []string{"^content-type$"}))
		lines = append(lines, "meta "+charsetKey+" = "+charsetIn(`@"content-type"`)+".catch(@"+charsetKey+" | deleted())", `meta "content-type" = deleted()`)
	} else {
		e.differs("the charset of the response is not read, because the workflow has the name content-type; write that as Content-Type")
	}
	s.keeps, s.charsetVaries = true, true
	return needingID([]step{{kind: "http", config: config}, mapping(lines...)})
}
