package component_test

import (
	"testing"

	"github.com/understudy-ha/understudy/plugins/component"
)

func TestRequiredOptionThatMayBeEmpty(t *testing.T) {
	options := []component.Option{{Name: "path", Type: component.TypeString, Required: true, MayBeEmpty: true}}
	node := component.Node{Shape: component.ShapeMapping}
	if component.Parse(options, node, "").Err() == nil {
		t.Error("the option may be missing")
	}
	node.Items = []component.Node{{Key: "path", Shape: component.ShapeScalar}}
	if err := component.Parse(options, node, "").Err(); err != nil {
		t.Error(err)
	}
}
