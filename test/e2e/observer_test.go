package e2e_test

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/understudy-ha/understudy/test/e2e/cluster"
)

// answers is what a node's HTTP endpoint answers: the code, and the reason if it is a probe's.
func answers(ctx context.Context, url string) (code int, reason string, err error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, http.NoBody)
	if err != nil {
		return 0, "", err
	}
	answer, err := http.DefaultClient.Do(request)
	if err != nil {
		return 0, "", err
	}
	defer answer.Body.Close()
	body, err := io.ReadAll(answer.Body)
	if err != nil {
		return 0, "", err
	}
	var probe struct{ Reason string }
	_ = json.Unmarshal(body, &probe) // a status has none
	return answer.StatusCode, probe.Reason, nil
}

// logged waits for a line of a node's log with all these parts, and returns the value of one of its fields.
func logged(t *testing.T, node *cluster.Node, field string, parts ...string) string {
	t.Helper()
	says(t, node, parts...)
	for _, line := range node.Log.Lines(0) {
		matches := true
		for _, part := range parts {
			matches = matches && strings.Contains(line.Raw, part)
		}
		var fields map[string]any
		if matches && json.Unmarshal([]byte(line.Raw), &fields) == nil && fields[field] != nil {
			return fmt.Sprint(fields[field])
		}
	}
	t.Fatalf("%s: no line with %q has a field %s", node.ID, parts, field)
	return ""
}

// TestObserver: a node that only observes is no standby that a load balancer or a rolling update may count on: its probes,
// and its status, say that it could not take over. The other one is.
func TestObserver(t *testing.T) {
	t.Parallel()
	c := newCluster(t, cluster.Options{Nodes: 3, Properties: map[string]string{"management.listen": "127.0.0.1:0"}})
	observer := c.Nodes[2]
	for _, node := range c.Nodes {
		var extra []string
		if node == observer {
			extra = append(extra, "-Dfailover.observe=true")
		}
		if err := node.Start(extra...); err != nil {
			t.Fatal(err)
		}
	}
	master, err := c.Master(within(t))
	if err != nil {
		t.Fatal(err)
	}
	if master == observer {
		t.Fatal("the observer leads")
	}
	for _, node := range c.Nodes {
		base := strings.TrimSuffix(logged(t, node, "url", "probes are answered"), "/readyz")
		want := map[string]int{"/livez": 200, "/readyz": 200, "/standby": 200, "/replica": 200, "/primary": 503, "/activez": 503}
		switch node {
		case master:
			want = map[string]int{"/livez": 200, "/readyz": 200, "/standby": 503, "/replica": 503, "/primary": 200, "/activez": 200}
		case observer:
			want = map[string]int{"/livez": 200, "/readyz": 503, "/standby": 503, "/replica": 503, "/primary": 503, "/activez": 503}
		}
		for path, code := range want {
			eventually(t, fmt.Sprintf("%s answers %s with %d", node.ID, path, code), func() error {
				got, reason, err := answers(within(t), base+path)
				switch {
				case err != nil:
					return err
				case got != code:
					return fmt.Errorf("%d, %s", got, reason)
				case node == observer && reason != "it only observes (failover.observe=true)":
					return fmt.Errorf("the reason is %q", reason)
				}
				return nil
			})
		}
	}
	if out, err := observer.Command(within(t), "status"); err != nil || !strings.Contains(out, "not for election: it only observes") {
		t.Errorf("%v\n%s", err, out)
	}
	http.DefaultClient.CloseIdleConnections()
	stop(t, c)
}

// TestCheckThatAnswersInLatin1: what a check is told may be in any encoding. That must not cost a node its session with the election, nor
// the operator the status.
func TestCheckThatAnswersInLatin1(t *testing.T) {
	t.Parallel()
	service := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		conn, out, err := w.(http.Hijacker).Hijack()
		if err != nil {
			return
		}
		defer conn.Close()
		_, _ = out.WriteString("HTTP/1.1 503 Nicht verf\xfcgbar\r\nContent-Length: 0\r\n\r\n")
		_ = out.Flush()
	}))
	defer service.Close()
	c := newCluster(t, cluster.Options{Nodes: 1, Properties: map[string]string{"failover.check": service.URL}})
	node := c.Nodes[0]
	if err := node.Start(); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the election knows why the node cannot lead", func() error {
		status, err := node.Status(within(t))
		if err == nil && (status.Role == 0 || !strings.Contains(status.CannotLead, "503 Nicht verf\uFFFDgbar")) {
			err = fmt.Errorf("%s: %s", status.Role, status.CannotLead)
		}
		return err
	})
	stop(t, c)
}
