// Package messageid has the service message_id, which makes the id of a message available to mappings.
package messageid

import (
	"context"
	"strconv"

	"github.com/google/uuid"

	"github.com/understudy-ha/understudy/plugins/component"
)

// Components returns the definition of the service message_id.
func Components() []component.Definition {
	return []component.Definition{component.DefineService(component.Spec{
		Name: "message_id", Summary: "Sets the metadata `understudy_uuid` to a UUID that is the same in every attempt.",
		Capabilities: component.Capabilities{Pure: true}, IgnoresContent: true,
	}, func(*component.Config, component.Env) (service, error) { return service{}, nil })}
}

// Of returns the UUID of a part, which follows from the id of its message and its position in it.
func Of(part *component.Message) string {
	name := part.ID
	if part.Index > 0 {
		name += "/" + strconv.Itoa(part.Index)
	}
	return uuid.NewSHA1(uuid.NameSpaceURL, []byte(name)).String()
}

type service struct{}

// Open implements component.Service.
func (service) Open(context.Context) error { return nil }

// Close implements component.Service.
func (service) Close(context.Context) error { return nil }

// Process implements component.Service.
func (service) Process(_ context.Context, parts []*component.Message) ([]*component.Message, error) {
	for _, part := range parts {
		part.Metadata["understudy_uuid"] = Of(part)
	}
	return parts, nil
}
