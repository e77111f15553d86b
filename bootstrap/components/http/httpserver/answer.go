package httpserver

import (
	"bytes"
	"compress/gzip"
	"fmt"
	"mime/multipart"
	"net/http"
	"net/textproto"
	"strconv"
	"strings"
	"time"

	"github.com/redpanda-data/benthos/v4/public/service"
)

// worthCompressing is how long an answer has to be before it is compressed, in bytes.
const worthCompressing = 1024

// answer tells a sender how its message has ended: with what the workflow answers, if it does.
func (e *Endpoint) answer(w http.ResponseWriter, request *http.Request, x *exchange, failure error) {
	connection := http.NewResponseController(w)
	_ = connection.SetWriteDeadline(time.Now().Add(writeTimeout)) // a test's recorder has none
	defer onEnd(e.closing, func() { _ = connection.SetWriteDeadline(time.Now().Add(closingTimeout)) })()
	if failure != nil {
		e.fail(w, x.identity, failure)
		return
	}
	var parts service.MessageBatch
	for _, one := range x.answers.Read() {
		parts = append(parts, one...)
	}
	if len(parts) == 0 {
		return // an empty 200
	}
	if err := e.write(w, request, parts); err != nil {
		e.log.Error("an answer could not be made", "path", e.path, "error", err)
		http.Error(w, "the message came to its end, but its answer could not be made", http.StatusBadGateway)
	}
}

// write writes an answer; an error says that nothing is written yet.
func (e *Endpoint) write(w http.ResponseWriter, request *http.Request, parts service.MessageBatch) error {
	text, err := parts.TryInterpolatedString(0, e.status)
	if err != nil {
		return fmt.Errorf("sync_response: status: %w", err)
	}
	status, err := strconv.Atoi(text)
	if err != nil || status < 200 || status > 599 {
		return fmt.Errorf("sync_response: status: %q is none", text)
	}
	header := w.Header()
	for name, text := range e.headers {
		value, err := parts.TryInterpolatedString(0, text)
		if err != nil {
			return fmt.Errorf("sync_response: header %s: %w", name, err)
		}
		header.Set(name, value)
	}
	for _, part := range parts {
		if err := e.metadata.Walk(part, func(name, value string) error {
			header.Set(name, value)
			return nil
		}); err != nil {
			return err
		}
	}
	content, err := e.content(header, parts)
	if err != nil {
		return err
	}
	if len(content) >= worthCompressing && header.Get("Content-Encoding") == "" && acceptsGzip(request.Header) {
		header.Set("Content-Encoding", "gzip")
		header.Add("Vary", "Accept-Encoding")
		w.WriteHeader(status)
		writer := gzip.NewWriter(w)
		_, _ = writer.Write(content) // the sender may have gone
		_ = writer.Close()
		return nil
	}
	w.WriteHeader(status)
	_, _ = w.Write(content)
	return nil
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
func (e *Endpoint) content(header http.Header, parts service.MessageBatch) ([]byte, error) {
	if len(parts) == 1 {
		content, err := parts[0].AsBytes()
		if header.Get("Content-Type") == "" {
			header.Set("Content-Type", http.DetectContentType(content))
		}
		return content, err
	}
	var out bytes.Buffer
	writer := multipart.NewWriter(&out)
	var contentType *service.MessageBatchInterpolationExecutor
	for name, text := range e.headers {
		if strings.EqualFold(name, "Content-Type") {
			contentType = parts.InterpolationExecutor(text)
		}
	}
	for i, part := range parts {
		content, err := part.AsBytes()
		if err != nil {
			return nil, err
		}
		of := textproto.MIMEHeader{}
		of.Set("Content-Type", http.DetectContentType(content))
		if contentType != nil {
			if value, err := contentType.TryString(i); err == nil {
				of.Set("Content-Type", value)
			}
		}
		into, err := writer.CreatePart(of)
		if err == nil {
			_, err = into.Write(content)
		}
		if err != nil {
			return nil, err
		}
	}
	header.Set("Content-Type", writer.FormDataContentType())
	return out.Bytes(), writer.Close()
}
