package audit

import (
	"testing"

	"github.com/understudy-ha/understudy/internal/logid"
	auditv1 "github.com/understudy-ha/understudy/proto/gen/understudy/audit/v1"
)

func TestAChangeIsFoundByTheDigestInTheLog(t *testing.T) {
	const id = "a/c/w/consumer@1001"
	change := &auditv1.Entry{Messages: []*auditv1.Subject{{MessageId: id}}}
	if !mentions(change, logid.Of(id)) {
		t.Error("the digest of its message does not find the change")
	}
	if mentions(change, logid.Of(id+"2")) {
		t.Error("the digest of another message finds the change")
	}
}
