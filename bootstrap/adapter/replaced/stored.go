package replaced

import (
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"errors"
	"slices"
	"strconv"
	"strings"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
)

const (
	// NoteKey is the key of the note that holds the Waiter of a message.
	NoteKey = "(replaces)"
	// memoPrefix is followed by the id of a workflow and the number of a page.
	memoPrefix = "understudy//replaced/"
	digestSize = 8
)

// PageMemo returns the id of the memo that holds a page.
func PageMemo(workflow string, number int64) string {
	return memoPrefix + workflow + "/" + strconv.FormatInt(number, 10)
}

// ParsePage reads an entry of the mirror. ok is false unless it is an undamaged page.
func ParsePage(e *ports.Entry) (workflow string, p Page, ok bool) {
	rest, isPage := strings.CutPrefix(e.MessageID, memoPrefix)
	if !isPage || json.Unmarshal(e.Payload, &p) != nil {
		return "", Page{}, false
	}
	workflow, ok = strings.CutSuffix(rest, "/"+strconv.FormatInt(p.Number, 10))
	return workflow, p, ok
}

// ParseWaiter reads the note of a message. ok is false if that is missing or damaged.
func ParseWaiter(id, note string) (_ Waiter, ok bool) {
	if note == "" {
		return Waiter{}, false
	}
	var w Waiter // it is allocated, and every message that ends gets here
	if json.Unmarshal([]byte(note), &w) != nil {
		return Waiter{}, false
	}
	w.ID = id // JSON changes an id that is no valid text
	return w, true
}

func encode[T Page | Waiter](value *T) string {
	text, _ := json.Marshal(value) // it has only strings and numbers
	return string(text)
}

// Targets are stored in Base64, with 8 bytes for each.
type Targets []ports.Digest

// MarshalText implements encoding.TextMarshaler.
func (t Targets) MarshalText() ([]byte, error) {
	data := make([]byte, 0, digestSize*len(t))
	for _, target := range t {
		data = binary.BigEndian.AppendUint64(data, uint64(target))
	}
	return base64.StdEncoding.AppendEncode(nil, data), nil
}

// UnmarshalText implements encoding.TextUnmarshaler.
func (t *Targets) UnmarshalText(text []byte) error {
	data, err := base64.StdEncoding.AppendDecode(nil, text)
	if err != nil || len(data)%digestSize != 0 {
		return errors.New("the list of targets is damaged")
	}
	for digest := range slices.Chunk(data, digestSize) {
		*t = append(*t, ports.Digest(binary.BigEndian.Uint64(digest)))
	}
	return nil
}
