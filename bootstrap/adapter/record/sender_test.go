package record

import (
	"errors"
	"strings"
	"testing"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/plugins/component"
)

func TestReceiptKeepsItsSender(t *testing.T) {
	tag := NewSenderTag(ports.Sender{Login: 1}, "cluster", "id")
	received := Receipt("digest").WithSender(tag)
	long := received.WithReply(Reply{Status: 200, Content: make([]byte, 2*maxShortReply)})
	shortened, _, _ := strings.Cut(string(long), replyDetail)
	refusal := component.Content(errors.New("no"))
	for receipt, fails := range map[Receipt]bool{
		received: false, long: false, Receipt(shortened): false,
		NewReceipt("digest", refusal).WithSender(tag): true, NewReceipt("digest", errors.New("no")).WithSender(tag): true,
	} {
		if receipt.Sender() != tag || receipt.Digest() != "digest" || (receipt.Failure() != nil) != fails {
			t.Errorf("%q has the sender %q, the digest %q and the failure %v", receipt, receipt.Sender(), receipt.Digest(), receipt.Failure())
		}
	}
	// Version 0.5.0 takes any other second line for a failure.
	if !strings.HasPrefix(string(received), "digest\nreply:") || received.Reply() != nil {
		t.Errorf("a receipt without a result is %q", received)
	}
}
