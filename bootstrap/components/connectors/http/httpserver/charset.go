package httpserver

import (
	"errors"
	"fmt"
	"net/http"

	"github.com/understudy-ha/understudy/bootstrap/components/connectors/http/httpbody"
	"github.com/understudy-ha/understudy/plugins/component"
)

// CharsetOption is the option by which a consumer converts requests to UTF-8.
const CharsetOption = "charset"

// metaCharset is the metadata with the encoding from which a part has been converted.
const metaCharset = "http_server_charset"

// convert turns the parts of a request into UTF-8 in place, and returns the encoding that each was in, or "". It returns false if it has
// refused the request.
func (e *Endpoint) convert(w http.ResponseWriter, request *http.Request, parts []httpbody.Part, memory component.Reservation) ([]string, bool) {
	encodings := make([]string, len(parts))
	var size, added int64
	for i, part := range parts {
		var err error
		switch parts[i].Content, encodings[i], err = e.charset.Convert(part, request.Header); {
		case errors.Is(err, httpbody.ErrUnsupportedCharset):
			http.Error(w, err.Error(), http.StatusUnsupportedMediaType)
			return nil, false
		case err != nil:
			http.Error(w, "Bad request: "+err.Error(), http.StatusBadRequest)
			return nil, false
		}
		size += int64(len(parts[i].Content))
		added += int64(len(parts[i].Content) - len(part.Content))
	}
	switch {
	case size > e.maxSize:
		http.Error(w, fmt.Sprintf("the message is longer than %d bytes in UTF-8 (max_size)", e.maxSize), http.StatusRequestEntityTooLarge)
		return nil, false
	case added > 0 && e.reserve(memory, added, memoryWait) != nil:
		comeAgain(w, sayNoMemory)
		return nil, false
	}
	return encodings, true
}

// withCharset records in a message from which encoding it has been converted, if any.
func withCharset(made *component.Message, was string) *component.Message {
	if was != "" {
		made.Metadata[metaCharset] = was
	}
	return made
}
