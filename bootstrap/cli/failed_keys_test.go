package cli

import (
	"strings"
	"testing"
)

const routingAdapter = `
adapter:
  id: orders
  channels:
  - id: files
    workflows:
    - id: w
      consumer: {fs: {directory: DIR/in, create: true, poll: 5ms}}
      track: {order: this.order}
      services: [{mapping: "root.kind = this.kind.lowercase()"}]
      producer: {switch: {strict_mode: false, cases: [{check: 'this.kind == "sale"', output: {fs: {directory: DIR/out, create: true}}}]}}
`

func TestListsShowWhatBecameOfAnOrder(t *testing.T) {
	n := startLone(t, routingAdapter)
	n.write("in/a", `{"order": "PO-1", "kind": "sale"}`)
	n.write("in/b", `{"order": "PO-2", "kind": "verkauf"}`)
	n.write("in/c", `{"order": "PO-3"}`)
	for command, want := range map[string]string{"history PO-1": " delivered ", "history PO-2": " filtered ", "failed list": " order=PO-3 "} {
		n.eventually(command+" has"+want, func() bool {
			_, out, _ := n.ask(strings.Fields(command)...)
			return strings.Contains(out, want)
		})
	}
}
