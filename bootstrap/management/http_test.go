package management_test

import (
	"context"
	"encoding/json"
	"io"
	"log/slog"
	"net"
	"net/http"
	"reflect"
	"strings"
	"testing"

	"github.com/understudy-ha/understudy/bootstrap/management"
	controlv1 "github.com/understudy-ha/understudy/proto/gen/understudy/control/v1"
)

// probed is a source that is as the test says.
type probed struct {
	source
	probe     management.Probe
	failed    *controlv1.ListFailedResponse
	takeovers [][]byte
	fault     error
	// asked is how often each list was asked for, most how many it was asked for, ofCluster whether the others were to be asked.
	asked     map[string]int
	most      map[string]uint32
	ofCluster map[string]bool
}

func (p *probed) Probe() management.Probe { return p.probe }

func (p *probed) Status(_ context.Context, r *controlv1.StatusRequest) (*controlv1.StatusResponse, error) {
	p.note("status", 0, r.OfCluster)
	return &controlv1.StatusResponse{NodeId: p.probe.Node}, nil
}

func (p *probed) ListFailed(_ context.Context, r *controlv1.ListFailedRequest) (*controlv1.ListFailedResponse, error) {
	p.note("failed", r.Most, r.OfMaster)
	return p.failed, p.fault
}

func (p *probed) Takeovers(_ context.Context, r *controlv1.TakeoversRequest) (*controlv1.TakeoversResponse, error) {
	p.note("takeovers", r.Most, r.OfCluster)
	return &controlv1.TakeoversResponse{Reports: p.takeovers}, p.fault
}

func (p *probed) note(list string, most uint32, ofCluster bool) {
	if p.asked == nil {
		p.asked, p.most, p.ofCluster = map[string]int{}, map[string]uint32{}, map[string]bool{}
	}
	p.asked[list]++
	p.most[list], p.ofCluster[list] = most, ofCluster
}

// web serves a source, and gives who asks it.
func web(t *testing.T, source management.HTTPSource) (ask func(method, path string) (int, http.Header, string)) {
	t.Helper()
	h, err := management.ListenHTTP(management.HTTPOptions{Listen: "127.0.0.1:0"}, source, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	transport := &http.Transport{}
	client := &http.Client{Transport: transport, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
	t.Cleanup(func() {
		transport.CloseIdleConnections()
		if err := h.Close(); err != nil {
			t.Error(err)
		}
	})
	return func(method, path string) (int, http.Header, string) {
		request, err := http.NewRequestWithContext(t.Context(), method, h.URL()+path, nil)
		if err != nil {
			t.Fatal(err)
		}
		answer, err := client.Do(request)
		if err != nil {
			t.Fatal(err)
		}
		defer answer.Body.Close()
		body, err := io.ReadAll(answer.Body)
		if err != nil {
			t.Fatal(err)
		}
		return answer.StatusCode, answer.Header, string(body)
	}
}

func TestProbes(t *testing.T) {
	paths := []string{"/livez", "/readyz", "/activez", "/primary", "/master", "/replica", "/standby"}
	for name, c := range map[string]struct {
		probe management.Probe
		want  []int
	}{
		"a master at work": {management.Probe{Role: "master", Active: true, Ready: true}, []int{200, 200, 200, 200, 200, 503, 503}},
		"a standby":        {management.Probe{Role: "standby", Ready: true}, []int{200, 200, 503, 503, 503, 200, 200}},
		"a standby that could not take over": {
			management.Probe{Role: "standby", Reason: "its check fails"}, []int{200, 503, 503, 503, 503, 503, 503},
		},
		"a master that has not begun": {management.Probe{Role: "master"}, []int{200, 503, 503, 503, 503, 503, 503}},
		"a node alone":                {management.Probe{Role: "alone", Active: true, Ready: true}, []int{200, 200, 200, 200, 200, 503, 503}},
		"its plugin is down":          {management.Probe{}, []int{200, 503, 503, 503, 503, 503, 503}},
	} {
		get := web(t, &probed{probe: c.probe})
		for i, path := range paths {
			for _, method := range []string{http.MethodGet, http.MethodHead, http.MethodOptions} {
				if code, _, _ := get(method, path); code != c.want[i] {
					t.Errorf("%s: %s %s gives %d, want %d", name, method, path, code, c.want[i])
				}
			}
		}
	}
}

func TestProbeSaysWhy(t *testing.T) {
	probe := management.Probe{Node: "n1", Cluster: "orders", Role: "standby", Term: "7:n1", Phase: "standing by", Reason: "its \"check\" fails"}
	code, _, body := web(t, &probed{probe: probe})(http.MethodGet, "/readyz")
	var got management.Probe
	if err := json.Unmarshal([]byte(body), &got); err != nil || got != probe || code != http.StatusServiceUnavailable {
		t.Errorf("%d, %s, %v", code, body, err)
	}
}

// Who reads it with a program finds the same fields at any time.
func TestProbeHasAllFields(t *testing.T) {
	_, _, body := web(t, &probed{})(http.MethodGet, "/readyz")
	var got map[string]any
	if err := json.Unmarshal([]byte(body), &got); err != nil || len(got) != reflect.TypeFor[management.Probe]().NumField() {
		t.Errorf("%s, %v", body, err)
	}
}

func TestHTTPStatus(t *testing.T) {
	get := web(t, &probed{probe: management.Probe{Node: "n1"}})
	if code, _, body := get(http.MethodGet, "/status"); code != http.StatusOK || !json.Valid([]byte(body)) || !strings.Contains(body, `"n1"`) {
		t.Errorf("%d, %s", code, body)
	}
	for method, path := range map[string]string{http.MethodPost: "/readyz", http.MethodDelete: "/status", http.MethodGet: "/nothing"} {
		if code, _, _ := get(method, path); code < 400 {
			t.Errorf("%s %s gives %d", method, path, code)
		}
	}
}

func TestHTTPAddressIsTaken(t *testing.T) {
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	address := taken.Addr().String()
	if _, err := management.ListenHTTP(management.HTTPOptions{Listen: address}, &probed{}, slog.New(slog.DiscardHandler)); err == nil || !strings.Contains(err.Error(), "management.listen="+address) {
		t.Errorf("got %v", err)
	}
}
