package httpclient

import (
	"cmp"
	"encoding/json"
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
	// verdictMissing is that of an item for which the mapping has neither a result nor a default.
	verdictMissing = "missing"
)

var verdicts = []string{verdictDelivered, verdictRefused, verdictTemporary}

// verdict is what the workflow's mapping has made of a response.
type verdict struct {
	kind, reason string
	// partial is set if the result may be about an element of the item only.
	partial bool
	// items is not nil if each item has a result. It replaces the other fields.
	items []verdict
}

// delivers reports whether the verdict counts anything as delivered.
func (v verdict) delivers() bool {
	return v.kind == verdictDelivered || slices.ContainsFunc(v.items, verdict.delivers)
}

// soapVerdict is the mapping for verdict: soap. It reads the faults of SOAP 1.1 and 1.2, whatever their prefixes. A one-way operation has an
// empty response.
const soapVerdict = `
let xml = if content().length() == 0 { "<Envelope/>" } else { content() }
let fault = "/*/*[local-name() = 'Body']/*[local-name() = 'Fault']"
let code = $xml.xpath("normalize-space(" + $fault + "/*[local-name() = 'faultcode'] | " + $fault + "/*[local-name() = 'Code']/*[1])")
let reason = $xml.xpath("string(" + $fault + "/*[local-name() = 'faultstring' or local-name() = 'Reason']//text()[normalize-space()])")
root = match {
  @http_status_code > 400 && @http_status_code != 500 => ""
  $xml.xpath("local-name(/*)") != "Envelope" => throw("the response is no SOAP envelope")
  $xml.xpath("local-name(" + $fault + ")") == "" => ""
  $code.re_match("(^|:)(Server|Receiver)([.]|$)") => "temporary: " + $reason
  _ => "refused: " + $reason
}`

func verdictOption() component.Option {
	return textOption("verdict", "A mapping that [judges the response](http.md#judging-a-response) as `delivered`, `refused` or `temporary`. "+
		"Without a result, the status decides. `soap` judges SOAP faults.")
}

// readVerdict returns the mapping, or nil if the option is not set.
func readVerdict(options *component.Config) *bloblang.Executor {
	source := options.String("verdict")
	if source == "" {
		return nil
	}
	if strings.TrimSpace(source) == "soap" {
		source = soapVerdict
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

// evaluate runs a mapping on the body of a response, with the status and the headers as metadata. It returns the result as text.
// items, unless it is nil, becomes MetaItems.
func evaluate(mapping *bloblang.Executor, got *answer, items []any) ([]byte, error) {
	// The result is a second message, or a mapping without one would yield the body.
	response, result := service.NewMessage(bodyAsText(got)), service.NewMessage(nil)
	for _, m := range []*service.Message{response, result} {
		for name, values := range got.header {
			m.MetaSetMut(strings.ToLower(name), strings.Join(values, ", "))
		}
		m.MetaSetMut(metaStatus, got.status)
		if items != nil {
			m.MetaSetMut(MetaItems, items)
		}
	}
	if message.PrepareJSON(response) != nil { // Query fails if the mapping reads such a body as JSON
		if _, err := message.Query(response, mapping); err != nil {
			return nil, err
		}
	}
	result.SetStructuredMut(verdictNone)
	asObject := result.Copy()
	result, err := result.BloblangMutateFrom(mapping, response)
	if err != nil { // a text has no fields for root.results = ...
		asObject.SetStructuredMut(map[string]any{})
		result, err = asObject.BloblangMutateFrom(mapping, response)
	}
	if err != nil {
		return nil, err
	}
	if result == nil {
		return nil, errors.New("the result is deleted()")
	}
	return result.AsBytes()
}

// parseVerdict reads the result of a mapping.
func parseVerdict(text []byte) (v verdict, err error) {
	var list []json.RawMessage
	if json.Unmarshal(text, &list) != nil || list == nil {
		return parseResult(string(text))
	}
	v.items = make([]verdict, len(list))
	for i, item := range list {
		result := string(item)
		_ = json.Unmarshal(item, &result) // any other value than a text stays JSON, which parseResult refuses
		if v.items[i], err = parseResult(result); err != nil {
			return v, fmt.Errorf("item %d: %w", i+1, err)
		}
	}
	return v, nil
}

func parseResult(text string) (verdict, error) {
	kind, reason, _ := strings.Cut(text, ":")
	if text != "" && !slices.Contains(verdicts, kind) {
		return verdict{}, fmt.Errorf(`the result is %.60q: want "delivered", "refused" or "temporary"`, text)
	}
	return verdict{kind: kind, reason: strings.TrimSpace(reason)}, nil
}

// unprocessedStatuses are those of logins, limits and proxies. They do not come from the application that takes a message.
var unprocessedStatuses = []int{
	http.StatusUnauthorized, http.StatusForbidden, http.StatusProxyAuthRequired, http.StatusRequestTimeout, http.StatusTooManyRequests,
	http.StatusBadGateway, http.StatusServiceUnavailable, http.StatusGatewayTimeout,
}

// verdictOn returns the verdict on a response. unread is why its body is incomplete, or nil. With an error, the verdict does not apply.
func (c *Client) verdictOn(request *http.Request, got *answer, unread error) (verdict, error) {
	if unread != nil {
		return verdict{}, unread
	}
	var v verdict
	text, err := evaluate(c.verdict, got, got.items.values(c.showsItems))
	if err == nil {
		v, err = got.items.verdictFor(text, c.isSuccess(got.status))
	}
	if err != nil {
		return v, contentFault("verdict: %.400s", withoutCredentials([]byte(err.Error()), request.Header))
	}
	// Otherwise a mapping that ends with else { "delivered" } would lose every message during an outage.
	if v.delivers() && !c.isSuccess(got.status) && slices.Contains(unprocessedStatuses, got.status) {
		return verdict{}, errors.New("verdict: this status counts as delivered only if it is in successful_on")
	}
	return v, nil
}

// judge returns the failure for a response, or nil if the message is delivered. isDefinite means that the receiver has done nothing
// with the request. unread is the error of read.
func (c *Client) judge(address *url.URL, request *http.Request, response *http.Response, got *answer, unread error) (isDefinite bool, _ error) {
	var v verdict
	undecided := unread
	isEmptyList, needsLogin := c.polls && got.bodyless, c.session != nil && got.status == http.StatusUnauthorized
	if c.verdict != nil && !isEmptyList && !needsLogin {
		v, undecided = c.verdictOn(request, got, unread)
	}
	if c.job != nil && undecided != nil && unread == nil && c.isSuccess(got.status) {
		undecided = explainUnread(got, undecided)
	}
	apply := func(v verdict) (bool, error) {
		if v.kind == verdictMissing {
			_, err := c.apply(verdict{}, contentFault("verdict: there is no result for this item, and no default applies"), address, request, response, got)
			return false, err
		}
		isDefinite, err := c.apply(v, undecided, address, request, response, got)
		return isDefinite && !v.partial, err
	}
	switch {
	case undecided != nil:
		isDefinite, err := apply(verdict{})
		return isDefinite && len(v.items) == 0, err // a receiver that answers for each item may have kept some
	case len(v.items) == 1:
		return apply(v.items[0])
	case len(v.items) > 1:
		return false, judgeItems(v.items, apply)
	}
	return apply(v)
}

// apply is judge for one result. undecided is why there is none, or nil.
func (c *Client) apply(v verdict, undecided error, address *url.URL, request *http.Request, response *http.Response, got *answer) (isDefinite bool, _ error) {
	isDefinite = c.isDefiniteRefusal(got.status)
	switch {
	case v.kind == verdictDelivered:
		return false, nil
	case v.kind == verdictNone && c.isSuccess(got.status):
		// The receiver probably has the message, so a failed mapping is a content fault, which is not repeated.
		return false, cmp.Or(c.checkPage(address, request, got), undecided)
	case v.kind == verdictNone && c.missingMeans(ifMissingEmpty, got.status):
		got.missing, got.body = true, []byte(jsonNull)
		return false, nil
	}
	byStatus := c.refusal(address, request, response, got.body) // it also notes an expired token
	if undecided != nil {
		return isDefinite, fmt.Errorf("%w (%s)", byStatus, undecided.Error())
	}
	if v.kind == verdictNone {
		return isDefinite, byStatus
	}
	reason := withoutCredentials([]byte(cmp.Or(v.reason, string(bodyAsText(got)))), request.Header)
	judged := &statusError{
		status: got.status, judged: true, namesExpiry: c.namesExpiry(got.body),
		text: fmt.Sprintf("the receiver answers %s, and the verdict is %s: %s", response.Status, v.kind, beginning([]byte(reason))),
	}
	if v.kind == verdictRefused {
		// An application reports its errors with 2xx or, as SOAP does, with 500. Any other status keeps its meaning.
		fromApplication := got.status/100 == 2 || got.status == http.StatusInternalServerError
		return isDefinite || fromApplication, component.Content(judged)
	}
	c.shared.holds.note(address, response.Header, c.maxPause)
	return isDefinite, cmp.Or(c.shared.holds.postpone(address, judged), error(judged))
}
