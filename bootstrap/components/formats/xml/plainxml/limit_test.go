package plainxml_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/understudy-ha/understudy/bootstrap/adapter/budget"
	"github.com/understudy-ha/understudy/bootstrap/components/formats/xml/plainxml"
)

// The texts are within the limit, but their trees are not.
func TestManySmallObjects(t *testing.T) {
	defer budget.SetLimits(budget.CurrentLimits())
	budget.SetLimits(budget.Limits{Size: 50_000, Parts: 1})
	for count, refused := range map[int]bool{100: false, 1000: true} {
		_, toJSON := plainxml.ToJSON([]byte("<r>"+strings.Repeat(`<a b="1"/>`, count)+"</r>"), "r")
		_, fromJSON := plainxml.FromJSON([]byte("["+strings.Repeat(`{"b":1},`, count)+"1]"), "r")
		for _, err := range []error{toJSON, fromJSON} {
			var limit *budget.LimitError
			if errors.As(err, &limit) != refused {
				t.Errorf("%d objects: %v", count, err)
			}
		}
	}
}
