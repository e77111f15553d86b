package e2e_test

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
)

// relayAdapter checks the sender's key, and passes its orders on to a receiver with OAuth 2, which is at SHOP.
const relayAdapter = `adapter:
  id: e2e
  channels:
    - workflows:
        - acknowledge: late
          consumer: {http: {address: "127.0.0.1:PORT"}}
          services:
            - mapping: 'root = if meta("X-Api-Key") == "right" && content() != "bad" { content() } else { throw("no good") }'
          producer:
            http:
              url: SHOP/orders
              timeout: 1m
              metadata: {include_patterns: [".*"]}
              oauth2: {enabled: true, client_key: k, token_url: SHOP/token, endpoint_params: {grant_type: [refresh_token], refresh_token: [refresh-0]}}
`

// rotatingShop accepts each refresh token once, and every order that comes without the sender's key.
func rotatingShop(t *testing.T) string {
	t.Helper()
	var mu sync.Mutex
	issued := 0
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, request *http.Request) {
		mu.Lock()
		defer mu.Unlock()
		switch {
		case request.Header.Get("X-Api-Key") != "":
			t.Error("the sender's key was forwarded")
		case request.URL.Path != "/token":
		case request.PostFormValue("refresh_token") != fmt.Sprintf("refresh-%d", issued):
			t.Errorf("refresh token %d is valid, and %s was sent", issued, request.PostFormValue("refresh_token"))
			w.WriteHeader(http.StatusBadRequest)
		default:
			issued++
			w.Header().Set("Content-Type", "application/json")
			_, _ = fmt.Fprintf(w, `{"access_token": "access", "refresh_token": "refresh-%d"}`, issued)
		}
	}))
	t.Cleanup(server.Close)
	return server.URL
}

// The next master knows what was sent under each key, how that ended, and the newest refresh token.
func TestKeysAndTokenSurviveATakeover(t *testing.T) {
	t.Parallel()
	c, port := requests(t, 2, strings.ReplaceAll(relayAdapter, "SHOP", rotatingShop(t)))
	expect := func(key, body, want string) {
		t.Helper()
		eventually(t, body+" under the key "+key+" is answered "+want, func() error {
			request, err := http.NewRequestWithContext(t.Context(), http.MethodPost, fmt.Sprintf("http://127.0.0.1:%d/post", port), strings.NewReader(body))
			if err != nil {
				return err
			}
			request.Header = http.Header{"Idempotency-Key": {key}, "X-Api-Key": {"right"}}
			response, err := http.DefaultClient.Do(request)
			if err != nil {
				return err
			}
			text, err := io.ReadAll(response.Body)
			if answer := fmt.Sprintf("%d %s", response.StatusCode, text); !strings.HasPrefix(answer, want) {
				err = errors.New(answer)
			}
			return errors.Join(err, response.Body.Close())
		})
	}
	round := func(newKey string) {
		t.Helper()
		expect("k1", "one", "200")
		expect("k1", "two", "422 this Idempotency-Key")
		expect("k2", "bad", "422 the message was refused because of its content: no good")
		expect("k2", "corrected", "422 this Idempotency-Key")
		expect(newKey, "new", "200")
	}
	up(t, c)
	round("k3")
	master := settled(t, c)
	master.Kill()
	successor(t, c, master)
	round("k4")
}
