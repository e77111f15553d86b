package messageid_test

import (
	"testing"

	"github.com/understudy-ha/understudy/bootstrap/components/steps/messageid"
	"github.com/understudy-ha/understudy/plugins/component/componenttest"
)

func init() { componenttest.ServeIfPlugin(messageid.Components()...) }

func TestConformance(t *testing.T) {
	if testing.Short() {
		t.Skip("the suite starts processes")
	}
	componenttest.Run(t, messageid.Components()[0], func(*testing.T) componenttest.Fixture {
		// The service declares IgnoresContent, so each part comes and goes without its content.
		return componenttest.Fixture{Result: func([]byte) [][]byte { return [][]byte{nil} }}
	})
}
