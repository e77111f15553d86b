package sender

import (
	"encoding/base64"
	"testing"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/credential"
	"github.com/understudy-ha/understudy/plugins/component"
)

func token(claims string) string {
	return "Bearer e30." + base64.RawURLEncoding.EncodeToString([]byte(claims)) + ".c2ln"
}

func TestWhatDistinguishesSenders(t *testing.T) {
	const same, uncertain, other = "same", "uncertain", "other"
	for _, c := range []struct {
		name, first, second string
		// reads has the Inspection.Names of the workflow.
		reads                   string
		withReply, withoutReply string
	}{
		{"X-Api-Key", "a", "b", "x-api-key", other, other},
		{"X-Api-Key", "a", "b", "", other, uncertain},
		{"Authorization", "Basic YTph", "Basic Yjpi", "authorization", other, other},
		{"Authorization", "Bearer a", "Bearer b", "authorization", other, uncertain},
		{"Authorization", "Bearer a", "Bearer b", "", uncertain, uncertain},
		{"Authorization", token(`{"sub":"a","exp":1}`), token(`{"sub":"a","exp":2}`), "authorization", uncertain, uncertain},
		{"Authorization", token(`{"sub":"a"}`), token(`{"sub":"b"}`), "authorization", other, uncertain},
		{"Stripe-Signature", "a", "b", "stripe-signature", uncertain, uncertain},
		{"X-Hubspot-Signature-V3", "a", "b", "x-hubspot-signature-v3", uncertain, uncertain},
		{"Signature-Input", "a=();created=1", "a=();created=2", "signature-input", uncertain, uncertain},
		{"Dpop", "a", "b", "dpop", uncertain, uncertain},
		{"Authorization", "AWS4-HMAC-SHA256 Credential=a, Signature=1", "AWS4-HMAC-SHA256 Credential=a, Signature=2", "authorization", uncertain, uncertain},
		{"Authorization", `OAuth oauth_nonce="1"`, `OAuth oauth_nonce="2"`, "authorization", uncertain, uncertain},
		{"Authorization", `Digest username="north", nonce="1"`, `Digest username="south", nonce="2"`, "authorization", other, other},
		{"Authorization", `Digest username="north", nonce="1"`, `Digest username="south", nonce="2"`, "", other, uncertain},
		{"Authorization", `Digest username="north", nonce="1"`, `Digest uri="/?username=x", nonce="2", username=north`, "authorization", uncertain, uncertain},
		{"Authorization", "AWS4 Credential=a/20260101/s3, Signature=1", "AWS4 Credential=b/20260101/s3, Signature=2", "authorization", other, other},
		{"Authorization", "AWS4 Credential=a/20260101/s3, Signature=1", "AWS4 Credential=a/20260102/s3, Signature=2", "authorization", uncertain, uncertain},
		{"Authorization", "AWS4 Credential=ASIA1/20260101, Signature=1", "AWS4 Credential=ASIA2/20260101, Signature=2", "authorization", uncertain, uncertain},
		{"Authorization", `OAuth oauth_consumer_key="a", oauth_nonce="1"`, `OAuth oauth_consumer_key="b", oauth_nonce="2"`, "authorization", other, other},
		{"Signature", `keyId="a",signature="1"`, `keyId="b",signature="2"`, "signature", other, other},
		{"Signature", `keyId="a",signature="1"`, `keyId="a",signature="2"`, "signature", uncertain, uncertain},
		{"X-Signature-Key-Id", "a", "b", "x-signature-key-id", other, uncertain},
		{"X-Partner", "a", "b", "x-partner", other, uncertain},
		{"X-Partner", "a", "b", ports.AnyMetadata, uncertain, uncertain},
		{"X-Partner", "a", "b", "", same, same},
		{"X-Candidate", "a", "b", "x-candidate", other, uncertain},
		{"Cookie", "a", "b", "cookie", other, uncertain},
		{"Cookie", "a", "b", credential.AllNames, other, uncertain},
		{"Cookie", "a", "b", ports.AnyMetadata, same, same},
		{tlsSubject, "a", "b", tlsSubject, other, other},
		{"X-Forwarded-For", "a", "b", "x-forwarded-for", uncertain, uncertain},
		{"X-Forwarded-For", "a", "b", ports.AnyMetadata, same, same},
		{"X-Forwarded-User", "a", "b", "x-forwarded-user", other, uncertain},
		{"http_server_remote_ip", "a", "b", ports.AnyMetadata, same, same},
		{"Proxy-Authorization", "a", "b", "", same, same},
		{"Traceparent", "a", "b", "traceparent", same, same},
		{"h_X-Request-Id", "a", "b", "h_x-request-id", same, same},
		{"Date", "a", "b", "date", same, same},
	} {
		names := map[string]bool{c.reads: true}
		for replies, want := range map[bool]string{true: c.withReply, false: c.withoutReply} {
			identify := func(value string) ports.Sender {
				part := component.NewMessage(nil)
				part.Metadata[c.name] = value
				if credential.Is(c.name) {
					credential.Mark(part, []string{c.name})
				}
				return Rule{}.Identify(Request{Metadata: part.Metadata}, ports.NewReading(names, replies))
			}
			got := uncertain
			switch first, second := identify(c.first), identify(c.second); {
			case first == second:
				got = same
			case first.Account != second.Account:
				got = other
			}
			if got != want {
				t.Errorf("%s: %s and %s, read as %q, with a reply: %t: %s, want %s", c.name, c.first, c.second, c.reads, replies, got, want)
			}
		}
	}
}
