package httpclient

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/redpanda-data/benthos/v4/public/bloblang"
	"github.com/redpanda-data/benthos/v4/public/service"

	"github.com/understudy-ha/understudy/bootstrap/components/connectors/http/httpbody"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/exact"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/message"
	"github.com/understudy-ha/understudy/plugins/component"
)

// The verdicts. With none, the status decides.
const (
	verdictNone      = ""
	verdictDelivered = "delivered"
	verdictRefused   = "refused"
	verdictTemporary = "temporary"
)

var verdicts = []string{verdictDelivered, verdictRefused, verdictTemporary}

// verdict is what the workflow's mapping has made of a response.
type verdict struct{ kind, reason string }

func verdictOption() component.Option {
	return textOption("verdict", "A mapping of the response to `delivered`, `refused` or `temporary`, optionally with `: ` and a reason. "+
		"Without a result, the status decides.")
}

// readVerdict returns the mapping, or nil if the option is not set.
func readVerdict(options *component.Config) *bloblang.Executor {
	source := options.String("verdict")
	if source == "" {
		return nil
	}
	mapping, err := exact.Parse(source)
	if err != nil {
		options.Errorf("verdict", `want a mapping such as if this.error != null { "refused" }: %v`, err)
	}
	for _, found := range constantVerdict.FindAllStringSubmatch(source, -1) {
		if kind := found[1] + found[2]; !slices.Contains(verdicts, kind) {
			options.Errorf("verdict", `%q is not a verdict: want "delivered", "refused" or "temporary"`, kind)
		}
	}
	return mapping
}

// constantVerdict captures a word that is the whole mapping, or one that is the result of a branch and begins like a verdict. A branch with
// another word may be part of a reason.
var constantVerdict = regexp.MustCompile(`^\s*(?:root\s*=\s*)?"(\w+)(?::[^"]*)?"\s*$|` +
	`(?:^|=>|\{|\broot\s*=)\s*"((?i:deliv|refus|tempor)\w*)(?::[^"]*)?"[ \t]*(?:[},+#\r\n]|$)`)

// bodyAsText returns the body of a response in UTF-8 if its Content-Type has a charset that fits, and otherwise as it is.
func bodyAsText(got *answer) []byte {
	declared, _ := httpbody.NewCharset(httpbody.CharsetDeclared) // only the name of an encoding can be wrong
	text, _, _ := declared.Convert(httpbody.Part{Content: got.body}, http.Header{"Content-Type": got.header["Content-Type"]})
	return text
}

// evaluate runs the mapping on the body of a response, with the status and the headers as metadata.
func evaluate(mapping *bloblang.Executor, got *answer) (verdict, error) {
	// The result is a second message, or a mapping without one would yield the body.
	response, result := service.NewMessage(bodyAsText(got)), service.NewMessage(nil)
	for _, m := range []*service.Message{response, result} {
		for name, values := range got.header {
			m.MetaSetMut(strings.ToLower(name), strings.Join(values, ", "))
		}
		m.MetaSetMut(metaStatus, got.status)
	}
	if message.PrepareJSON(response) != nil { // Query fails if the mapping reads such a body as JSON
		if _, err := message.Query(response, mapping); err != nil {
			return verdict{}, err
		}
	}
	result.SetStructuredMut(verdictNone)
	result, err := result.BloblangMutateFrom(mapping, response)
	if err != nil {
		return verdict{}, err
	}
	if result == nil {
		return verdict{}, errors.New(`the result is deleted(): want "delivered", "refused" or "temporary"`)
	}
	text, err := result.AsBytes()
	kind, reason, _ := strings.Cut(string(text), ":")
	if err == nil && len(text) > 0 && !slices.Contains(verdicts, kind) {
		err = fmt.Errorf(`the result is %.60q: want "delivered", "refused" or "temporary"`, text)
	}
	return verdict{kind, strings.TrimSpace(reason)}, err
}

// unprocessedStatuses are those of logins, limits and proxies. They do not come from the application that takes a message.
var unprocessedStatuses = []int{
	http.StatusUnauthorized, http.StatusForbidden, http.StatusProxyAuthRequired, http.StatusRequestTimeout, http.StatusTooManyRequests,
	http.StatusBadGateway, http.StatusServiceUnavailable, http.StatusGatewayTimeout,
}

// verdictOn returns the verdict on a response. unread is why its body is incomplete, or nil.
func (c *Client) verdictOn(request *http.Request, got *answer, unread error) (verdict, error) {
	if unread != nil {
		return verdict{}, unread
	}
	v, err := evaluate(c.verdict, got)
	if err != nil {
		return verdict{}, contentFault("verdict: %.400s", withoutCredentials([]byte(err.Error()), request.Header))
	}
	// Otherwise a mapping that ends with else { "delivered" } would lose every message during an outage.
	if v.kind == verdictDelivered && !c.isSuccess(got.status) && slices.Contains(unprocessedStatuses, got.status) {
		return verdict{}, errors.New("verdict: this status counts as delivered only if it is in successful_on")
	}
	return v, nil
}

// judge returns the failure for a response, or nil if the message is delivered. isDefinite means that the receiver has done nothing
// with the request. unread is the error of read.
func (c *Client) judge(address *url.URL, request *http.Request, response *http.Response, got *answer, unread error) (isDefinite bool, _ error) {
	isDefinite = c.isDefiniteRefusal(got.status)
	var v verdict
	undecided := unread
	if c.verdict != nil {
		v, undecided = c.verdictOn(request, got, unread)
	}
	switch {
	case v.kind == verdictDelivered:
		return false, nil
	case v.kind == verdictNone && c.isSuccess(got.status):
		return false, undecided // the receiver probably has the message, so a failed mapping is a content fault, which is not repeated
	}
	byStatus := c.refusal(address, request, response, got.body) // it also notes an expired token
	if undecided != nil {
		return isDefinite, fmt.Errorf("%w (%s)", byStatus, undecided.Error())
	}
	if v.kind == verdictNone {
		return isDefinite, byStatus
	}
	reason := withoutCredentials([]byte(cmp.Or(v.reason, string(bodyAsText(got)))), request.Header)
	judged := &statusError{status: got.status, text: fmt.Sprintf("the receiver answers %s, and the verdict is %s: %s", response.Status, v.kind, beginning([]byte(reason)))}
	if v.kind == verdictRefused {
		// An application reports its errors with 2xx or, as SOAP does, with 500. Any other status keeps its meaning.
		fromApplication := got.status/100 == 2 || got.status == http.StatusInternalServerError
		return isDefinite || fromApplication, component.Content(judged)
	}
	c.shared.holds.note(address, response.Header, c.maxPause)
	return isDefinite, cmp.Or(c.shared.holds.postpone(address, judged), error(judged))
}
