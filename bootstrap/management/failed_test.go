package management_test

import (
	"context"
	"encoding/base64"
	"fmt"
	"net/http"
	"strings"
	"testing"

	controlv1 "github.com/understudy-ha/understudy/proto/gen/understudy/control/v1"
)

func (engine) EditFailed(_ context.Context, r *controlv1.EditFailedRequest) (*controlv1.EditFailedResponse, error) {
	return &controlv1.EditFailedResponse{Revision: fmt.Sprint(len(r.Content), " bytes by ", r.Who)}, nil
}

func (engine) RetryFailedBatch(_ context.Context, r *controlv1.RetryFailedBatchRequest) (*controlv1.RetryFailedBatchResponse, error) {
	return &controlv1.RetryFailedBatchResponse{Results: []*controlv1.RetryFailedResult{{MessageId: r.MessageIds[0], Outcome: "done by " + r.Who}}}, nil
}

func (engine) Deploy(context.Context, *controlv1.DeployRequest) (*controlv1.DeployResponse, error) {
	return &controlv1.DeployResponse{}, nil
}

func (engine) ReloadCluster(context.Context, *controlv1.ReloadClusterRequest) (*controlv1.ReloadClusterResponse, error) {
	return &controlv1.ReloadClusterResponse{}, nil
}

func TestManyFailedOverHTTP(t *testing.T) {
	source := &operated{probed: probed{failed: &controlv1.ListFailedResponse{
		Causes: []*controlv1.FailedCause{{Id: "c0ffee", Error: "400 Bad Request: Mrs Smith is unknown"}},
	}}}
	b, _ := withOperators(t, source, false)
	if _, body := b.do(http.MethodGet, "/failed", ""); !strings.Contains(body, "400 Bad Request") || strings.Contains(body, "Smith") || strings.Contains(body, "c0ffee") {
		t.Errorf("without a login: %s", body)
	}
	for _, test := range []struct {
		method, path, body string
		code               int
		want               string
	}{
		{http.MethodGet, "/failed/list?match=smith&since=2h&limit=5", "", http.StatusOK, "Smith"},
		{http.MethodGet, "/failed/list?mach=smith", "", http.StatusBadRequest, "is not a parameter"},
		{http.MethodGet, "/failed/list?limit=0", "", http.StatusBadRequest, "want 1 to 5000"},
		{http.MethodGet, "/failed/list?until=9999-01-01T00:00:00Z", "", http.StatusBadRequest, "is not a time"},
		{http.MethodPost, "/failed/retry-batch", `{"messageIds": ["a"]}`, http.StatusOK, "done by alice"},
		{http.MethodPost, "/failed/edit", `{"content": "` + base64.StdEncoding.EncodeToString(make([]byte, 1<<20)) + `"}`, http.StatusOK, "1048576 bytes by alice"},
	} {
		b.header = nil
		if code, _ := b.do(test.method, test.path, test.body[:min(len(test.body), 30)]); code != http.StatusUnauthorized {
			t.Errorf("%s without a login: %d", test.path, code)
		}
		b.header = http.Header{"Authorization": {"Bearer " + aliceToken}}
		if code, body := b.do(test.method, test.path, test.body); code != test.code || !strings.Contains(body, test.want) {
			t.Errorf("%s: %d %s", test.path, code, body)
		}
	}
}

func TestRootLeadsToThePage(t *testing.T) {
	if code, header, _ := web(t, &probed{})(http.MethodGet, "/"); code != http.StatusFound || header.Get("Location") != "./ui/" {
		t.Errorf("%d, %v", code, header)
	}
}
