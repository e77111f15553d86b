package record

import (
	"reflect"
	"strings"
	"testing"
)

func TestShortenedReceiptKeepsTheStatus(t *testing.T) {
	made := Reply{Status: 201, Content: []byte(strings.Repeat(replyDetail, 100))}
	whole := Receipt("digest").WithReply(made)
	if got := whole.Reply(); !reflect.DeepEqual(got, &made) {
		t.Errorf("the whole receipt has %+v", got)
	}
	text, _, _ := strings.Cut(string(whole), "\ndetail:") // a stored format, at which the ledger cuts
	if !whole.KeepsContent() || Receipt(text).KeepsContent() {
		t.Error("only the whole receipt has content")
	}
	made.Omit()
	if short := Receipt(text); !reflect.DeepEqual(short.Reply(), &made) || short.Failure() != nil || short.Digest() != "digest" {
		t.Errorf("the shortened receipt is %q", short)
	}
}
