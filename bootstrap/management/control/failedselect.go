package control

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"maps"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/understudy-ha/understudy/bootstrap/adapter"
	"github.com/understudy-ha/understudy/bootstrap/history/timeline"
	"github.com/understudy-ha/understudy/internal/logid"
	"github.com/understudy-ha/understudy/internal/redact"
	controlv1 "github.com/understudy-ha/understudy/proto/gen/understudy/control/v1"
)

const (
	// maxCauses is how many groups a list has.
	maxCauses = 50
	// causeIDBytes is the length of a cause's id, before it is written in hex.
	causeIDBytes = 6
)

// selectFailed applies the filters and the page of a request to all messages, which are in the order of failing. It returns a response with
// the counts and the causes, and the messages of the page. byKey has the messages whose business key is the text of the request.
func selectFailed(all []adapter.FailedMessage, request *controlv1.ListFailedRequest, byKey map[string]bool,
) (*controlv1.ListFailedResponse, []*adapter.FailedMessage, error) {
	end, err := parsePage(request.Page)
	if err != nil {
		return nil, nil, err
	}
	page := make([]*adapter.FailedMessage, 0, len(all))
	out := &controlv1.ListFailedResponse{Total: new(uint64(len(all))), Limited: request.Workflows != nil}
	causes, match := causeTable{groups: map[string]*causeGroup{}}, strings.ToLower(request.Match)
	ids := setOf(request.MessageIds)
	for i := range all {
		m := &all[i]
		if !timeline.InSet(request.Workflows, m.Workflow) || len(ids) > 0 && !ids[m.MessageID] {
			continue
		}
		at := unixNano(m.Failed.Failed)
		if request.Workflow != "" && request.Workflow != m.Workflow || at < request.SinceUnixNano ||
			request.UntilUnixNano != 0 && at >= request.UntilUnixNano || match != "" && !byKey[m.MessageID] && !mentions(m, match) {
			continue
		}
		group := causes.groupOf(m)
		if request.Cause != "" && request.Cause != group.id {
			continue
		}
		group.add(m)
		out.Matched++
		if end == nil || cmp.Or(cmp.Compare(at, end.failed), cmp.Compare(m.MessageID, end.id)) < 0 {
			page = append(page, m)
		}
	}
	if older := len(page) - int(request.Most); request.Most > 0 && older > 0 {
		page = page[older:]
		out.LeftOut, out.NextPage = uint64(older), pageEnd{unixNano(page[0].Failed.Failed), page[0].MessageID}.String()
	}
	out.Causes, out.CausesLeftOut = causes.largest()
	return out, page, nil
}

// mentions reports whether the id, the source or the error of a message contains a text, which is in lower case.
func mentions(m *adapter.FailedMessage, text string) bool {
	return hasDigest(m.MessageID, text) ||
		timeline.Contains(m.MessageID, text) || timeline.Contains(m.Source, text) || timeline.Contains(m.Cause(), text)
}

// hasDigest reports whether a text is the digest of a message, or of the one that it is a part or an amendment of. So a digest finds what its id finds.
func hasDigest(id, text string) bool {
	return logid.IsDigest(text) && strings.HasPrefix(logid.Of(id), text)
}

// pageEnd is the first message after a page. Unlike an offset, it stays valid while messages come and go.
type pageEnd struct {
	failed int64
	id     string
}

func (p pageEnd) String() string {
	return strconv.FormatInt(p.failed, 10) + "." + base64.RawURLEncoding.EncodeToString([]byte(p.id))
}

// parsePage returns nil for the first page.
func parsePage(text string) (*pageEnd, error) {
	if text == "" {
		return nil, nil
	}
	number, encoded, found := strings.Cut(text, ".")
	failed, badNumber := strconv.ParseInt(number, 10, 64)
	id, badID := base64.RawURLEncoding.DecodeString(encoded)
	if !found || badNumber != nil || badID != nil {
		return nil, status.Errorf(codes.InvalidArgument, "%q is not a page; want the value that the previous page names", redact.Shorten(text, redact.MaxName))
	}
	return &pageEnd{failed, string(id)}, nil
}

// causeGroup has the messages with one cause.
type causeGroup struct {
	id             string
	count          uint64
	oldest, newest *adapter.FailedMessage
}

func (g *causeGroup) add(m *adapter.FailedMessage) {
	g.count++
	g.oldest, g.newest = cmp.Or(g.oldest, m), m
}

// causeTable groups messages by workflow, step and the pattern of their error.
type causeTable struct {
	groups map[string]*causeGroup
	key    []byte
}

func (t *causeTable) groupOf(m *adapter.FailedMessage) *causeGroup {
	t.key = append(append(t.key[:0], m.Workflow...), 0)
	t.key = append(append(t.key, m.ErrorStep...), 0)
	t.key = strconv.AppendBool(t.key, m.Held)
	text := m.Cause()
	t.key = appendPattern(t.key, text[:min(len(text), maxListedError)], m.Source[strings.LastIndexAny(m.Source, `/\`)+1:])
	group := t.groups[string(t.key)]
	if group == nil {
		sum := sha256.Sum256(t.key)
		group = &causeGroup{id: hex.EncodeToString(sum[:causeIDBytes])}
		t.groups[string(t.key)] = group
	}
	return group
}

// largest returns the largest groups, and the number of the others.
func (t *causeTable) largest() (causes []*controlv1.FailedCause, leftOut uint64) {
	groups := slices.DeleteFunc(slices.Collect(maps.Values(t.groups)), func(g *causeGroup) bool { return g.count == 0 })
	slices.SortFunc(groups, func(a, b *causeGroup) int { return cmp.Or(cmp.Compare(b.count, a.count), cmp.Compare(a.id, b.id)) })
	for _, g := range groups[:min(len(groups), maxCauses)] {
		m := g.newest
		causes = append(causes, &controlv1.FailedCause{
			Id: g.id, Workflow: Text(m.Workflow), ErrorStep: Text(m.ErrorStep), Error: Text(redact.Shorten(m.Cause(), maxListedError)), Held: m.Held,
			Count: g.count, FirstUnixNano: unixNano(g.oldest.Failed.Failed), LastUnixNano: unixNano(m.Failed.Failed),
		})
	}
	return causes, uint64(len(groups) - len(causes))
}

// appendPattern appends an error without what differs from message to message: words with digits, the name of the message's file, and
// quoted values. Quoted text stays from the first brace on, or from a quote after a colon: that is a receiver's answer, which names the cause.
// So does a receiver's status or error code. The number of the part is left out, and of several failed parts the first one counts.
func appendPattern(to []byte, text, file string) []byte {
	inAnswer := false
	for len(text) > 0 {
		n, digits := 0, false
		for ; n < len(text) && isWordByte(text[n]); n++ {
			digits = digits || text[n] >= '0' && text[n] <= '9'
		}
		if text[:n] == "part" {
			if rest, found := cutPartNumber(text); found {
				if bytes.HasSuffix(to, []byte("; ")) {
					return to[:len(to)-len("; ")]
				}
				text = rest
				continue
			}
		}
		varies := digits && !isCode(to, text[n:]) || n > 0 && file != "" && strings.HasSuffix(text[:n], file)
		if n == 0 {
			n, inAnswer = 1, inAnswer || text[0] == '{' || text[0] == '"' && bytes.HasSuffix(to, []byte(": "))
			if quote := text[0]; !inAnswer && (quote == '"' || quote == '`') {
				if length := strings.IndexByte(text[1:], quote); length >= 0 {
					n, varies = length+2, true
				}
			}
		}
		if varies {
			to = append(to, '#')
		} else {
			to = append(to, text[:n]...)
		}
		text = text[n:]
	}
	return to
}

// cutPartNumber removes a prefix such as "part 12: ".
func cutPartNumber(text string) (rest string, found bool) {
	if rest, found = strings.CutPrefix(text, "part "); !found {
		return text, false
	}
	return strings.CutPrefix(strings.TrimLeft(rest, "0123456789"), ": ")
}

func isWordByte(b byte) bool {
	return b >= 'a' && b <= 'z' || b >= 'A' && b <= 'Z' || b >= '0' && b <= '9' || b >= 0x80 || b == '-' || b == '_' || b == '.' || b == '/'
}
