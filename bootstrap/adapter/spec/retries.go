package spec

import (
	"slices"
	"time"

	"gopkg.in/yaml.v3"

	"github.com/understudy-ha/understudy/bootstrap/adapter/compatibility"
)

// clientDelay is the first pause of an HTTP client.
const clientDelay = time.Second

var httpClients = []string{"http", "http_client"}

// retryInOnePlace lets either the workflow or its HTTP clients repeat a request, so that their retries do not multiply. The table of
// defaults cannot set retry, because a workflow that has it gives up in the end.
func (c *Compatibility) retryInOnePlace(place string, w *WorkflowConfig) {
	if c.Legacy().RetriesMultiply || w.Retry.Max == 0 {
		return
	}
	for _, s := range w.Services {
		if w.Retry.Services {
			c.apply(place, compatibility.Service|compatibility.Retried, s.Node)
		}
	}
	switch producer := w.Producer.Node; {
	case !slices.ContainsFunc(valuesOf(producer, httpClients...), repeatsRequests):
	case w.Retry.Explicit:
		c.leaveRetriesToWorkflow(place, producer)
	case slices.Contains(httpClients, w.Producer.Type), valuesOf(producer, "fallback") != nil:
		w.Retry.ByProducer = true
	default: // the other branches need the workflow's retries
		w.Retry.Delay = clientDelay
		c.leaveRetriesToWorkflow(place, producer)
	}
}

func (c *Compatibility) leaveRetriesToWorkflow(place string, producer *yaml.Node) {
	if valuesOf(producer, "drop_on") == nil { // it hides the failure from the workflow
		c.apply(place, compatibility.Producer|compatibility.Retried, producer)
	}
}

func repeatsRequests(client *yaml.Node) bool {
	stated := valuesOf(client, "retries")
	return stated == nil || stated[0].Value != "0"
}

// valuesOf returns the values of these keys, at any depth.
func valuesOf(node *yaml.Node, keys ...string) (found []*yaml.Node) {
	if node == nil {
		return nil
	}
	for i, child := range node.Content {
		if node.Kind == yaml.MappingNode && i%2 == 1 && slices.Contains(keys, node.Content[i-1].Value) {
			found = append(found, child)
		}
		found = append(found, valuesOf(child, keys...)...)
	}
	return found
}
