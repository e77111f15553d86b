package reply_test

import (
	"testing"

	"github.com/understudy-ha/understudy/bootstrap/components/reply"
	"github.com/understudy-ha/understudy/plugins/component/componenttest"
)

func init() { componenttest.ServeIfPlugin(reply.Components()...) }

// TestConformance covers the service, which calls the producer. The producer cannot be checked alone: the suite expects a receiver that
// gets every part.
func TestConformance(t *testing.T) {
	if testing.Short() {
		t.Skip("the suite starts processes")
	}
	componenttest.Run(t, reply.Components()[0], func(*testing.T) componenttest.Fixture {
		return componenttest.Fixture{
			Options: "{status: 202, headers: {X-State: accepted}, body: ok}",
			Result:  func(content []byte) [][]byte { return [][]byte{content} },
		}
	})
}
