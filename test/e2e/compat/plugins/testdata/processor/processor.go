// This file stands beside a copy of bootstrap/main.go and registers a Benthos processor, as a user of Benthos would.
package main

import (
	"context"
	"slices"

	"github.com/redpanda-data/benthos/v4/public/service"
)

func init() {
	spec := service.NewConfigSpec().Field(service.NewStringField("text"))
	service.MustRegisterProcessor("append_text", spec, func(config *service.ParsedConfig, _ *service.Resources) (service.Processor, error) {
		text, err := config.FieldString("text")
		return appendText(text), err
	})
}

type appendText string

func (a appendText) Process(_ context.Context, m *service.Message) (service.MessageBatch, error) {
	content, err := m.AsBytes()
	if err != nil {
		return nil, err
	}
	m.SetBytes(slices.Concat(content, []byte(a)))
	return service.MessageBatch{m}, nil
}

func (appendText) Close(context.Context) error { return nil }
