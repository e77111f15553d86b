package connectors_test

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
)

func tryOrderedCalls(r *recipe) {
	var mu sync.Mutex
	addresses := map[string]string{}
	url := r.serve(func(w http.ResponseWriter, request *http.Request) {
		mu.Lock()
		defer mu.Unlock()
		switch body, _ := io.ReadAll(request.Body); { // half a body does not match the result
		case request.Method == http.MethodGet:
			for _, customer := range []string{"17", "23"} {
				fmt.Fprint(w, addresses["/customers/"+customer+"/address"])
			}
		case strings.Contains(string(body), "Atlantis"):
			w.WriteHeader(http.StatusUnprocessableEntity)
		default:
			addresses[request.URL.Path] += string(body) + "\n"
		}
	})
	const check = `curl -sS "$API_URL"`
	r.launch("API_URL=" + url)
	r.deliver()
	r.awaitResult(check)
	r.deliver("Bonn", "Atlantis", "Kiel", "Jena", "Ulm", "Hof")
	r.awaitFailed("Unprocessable")
	r.await(check, r.block("result")+"\n"+`{"city":"Jena"}`)
	_, err := r.Nodes[0].Command(within(r.t), "failed", "drop", "--all")
	must(r.t, err)
	r.await(check, r.edited("result", `{"city":"Ulm"}`, `{"city":"Ulm"}`+"\n"+`{"city":"Hof"}`)+"\n"+`{"city":"Jena"}`)
}
