package httpserver

import (
	"bytes"
	"compress/gzip"
	"context"
	"fmt"
	"maps"
	"mime/multipart"
	"net/http"
	"net/textproto"
	"strconv"
	"strings"
	"time"

	"github.com/understudy-ha/understudy/plugins/component"
)

// worthCompressing is how long an answer has to be before it is compressed, in bytes.
const worthCompressing = 1024

// answer sends the result of a message to its sender, with the workflow's response if there is one.
func (e *Endpoint) answer(w http.ResponseWriter, request *http.Request, x *exchange, failure error) {
	connection := http.NewResponseController(w)
	_ = connection.SetWriteDeadline(time.Now().Add(writeTimeout)) // a test's recorder has none
	defer onEnd(e.closing, func() { _ = connection.SetWriteDeadline(time.Now().Add(closingTimeout)) })()
	if failure != nil {
		visitOf(w).stage = stageAfter(failure)
		e.fail(w, x.identity, failure)
		return
	}
	visitOf(w).stage = stageReplied
	switch r := x.response; {
	case r == nil: // an empty 200
	case r.err != nil:
		e.log.Error("an answer could not be made", "path", e.path, "error", r.err)
		http.Error(w, "the message came to its end, but its answer could not be made", http.StatusBadGateway)
	default:
		r.write(w, request)
	}
}

// response is the reply of a workflow, or the error that has kept it from becoming an HTTP response.
type response struct {
	status  int
	header  http.Header
	content []byte
	err     error
}

// responseOf converts what a step has made.
func responseOf(made component.Response) *response {
	r := &response{status: made.Status, header: http.Header{}, content: made.Content}
	if len(made.Content) > 0 {
		r.header.Set("Content-Type", "application/octet-stream")
	}
	for name, value := range made.Headers {
		if r.header[name] = nil; value != "" { // nil keeps net/http from adding its own
			r.header.Set(name, value)
		}
	}
	return r
}

// render makes a response. ctx is that of Delivery.Reply.
func (e *Endpoint) render(ctx context.Context, parts []*component.Message) *response {
	text, err := component.Render(ctx, e.status, parts)
	if err != nil {
		return &response{err: fmt.Errorf("sync_response: status: %w", err)}
	}
	r := &response{header: http.Header{}}
	if r.status, err = strconv.Atoi(text); err != nil || r.status < 200 || r.status > 599 {
		return &response{err: fmt.Errorf("sync_response: status: %q is none", text)}
	}
	for name, template := range e.headers {
		value, err := component.Render(ctx, template, parts)
		if err != nil {
			return &response{err: fmt.Errorf("sync_response: header %s: %w", name, err)}
		}
		r.header.Set(name, value)
	}
	for _, part := range parts {
		for name, value := range e.metadata.Of(part) {
			r.header.Set(name, value)
		}
	}
	r.content, r.err = e.content(ctx, r.header, parts)
	return r
}

// RenderReply returns the response for the parts of a sync_response, so that the node can keep it for repeats. It returns nil after an
// error, which Delivery.Reply then reports.
func (c *Consumer) RenderReply(ctx context.Context, parts []*component.Message) *component.Response {
	r := (&Endpoint{endpointConfig: c.config}).render(ctx, parts)
	if r.err != nil {
		return nil
	}
	made := &component.Response{Status: r.status, Headers: make(map[string]string, len(r.header)), Content: r.content}
	for name := range r.header {
		made.Headers[name] = r.header.Get(name)
	}
	return made
}

func (r *response) write(w http.ResponseWriter, request *http.Request) {
	header := w.Header()
	maps.Copy(header, r.header)
	if len(r.content) >= worthCompressing && header.Get("Content-Encoding") == "" && acceptsGzip(request.Header) {
		header.Set("Content-Encoding", "gzip")
		header.Add("Vary", "Accept-Encoding")
		w.WriteHeader(r.status)
		writer := gzip.NewWriter(w)
		_, _ = writer.Write(r.content) // the sender may have gone
		_ = writer.Close()
		return
	}
	w.WriteHeader(r.status)
	_, _ = w.Write(r.content)
}

// acceptsGzip reports whether a request names gzip in its Accept-Encoding, with a weight above zero.
func acceptsGzip(header http.Header) bool {
	for element := range strings.SplitSeq(strings.ToLower(strings.Join(header.Values("Accept-Encoding"), ",")), ",") {
		coding, weight, _ := strings.Cut(strings.ReplaceAll(element, " ", ""), ";q=")
		if coding == "gzip" || coding == "x-gzip" {
			q, err := strconv.ParseFloat(weight, 64)
			return err != nil || q > 0
		}
	}
	return false
}

// content is that of an answer: the one part as it is, several as a multipart form.
func (e *Endpoint) content(ctx context.Context, header http.Header, parts []*component.Message) ([]byte, error) {
	if len(parts) == 1 {
		if header.Get("Content-Type") == "" {
			header.Set("Content-Type", http.DetectContentType(parts[0].Content))
		}
		return parts[0].Content, nil
	}
	var out bytes.Buffer
	writer := multipart.NewWriter(&out)
	for i, contentType := range e.contentTypes(ctx, parts) {
		into, err := writer.CreatePart(textproto.MIMEHeader{"Content-Type": {contentType}})
		if err == nil {
			_, err = into.Write(parts[i].Content)
		}
		if err != nil {
			return nil, err
		}
	}
	header.Set("Content-Type", writer.FormDataContentType())
	err := writer.Close()
	return out.Bytes(), err
}

// contentTypes returns the header of that name for each part. The type is detected for a part for which there is none.
func (e *Endpoint) contentTypes(ctx context.Context, parts []*component.Message) []string {
	types := make([]string, len(parts))
	for i, part := range parts {
		types[i] = http.DetectContentType(part.Content)
	}
	for name, template := range e.headers {
		if !strings.EqualFold(name, "Content-Type") {
			continue
		}
		if all, err := component.HostFrom(ctx).Render(template, parts, len(parts)); err == nil {
			return all
		}
		for i := range parts {
			if one, err := component.Render(ctx, template, parts[i:i+1]); err == nil {
				types[i] = one
			}
		}
	}
	return types
}
