package components

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"gopkg.in/yaml.v3"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/components/benthos"
	"github.com/understudy-ha/understudy/bootstrap/components/config/document"
	"github.com/understudy-ha/understudy/bootstrap/components/config/steptree"
	"github.com/understudy-ha/understudy/bootstrap/components/files"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/bridge"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/message"
	"github.com/understudy-ha/understudy/plugins/component"
)

// ReadSample returns the first messages that a consumer would make of a file, without opening its source. Only their Batch and Fault are
// set. note says how the real consumer would differ.
func (f *Factory) ReadSample(ctx context.Context, consumer ports.Spec, file string, most int) (messages []ports.Delivery, note string, err error) {
	s := f.Steps(consumer)
	if slices.Contains([]string{"file", "csv"}, s.Type) {
		messages, err = f.scanSample(ctx, s, file, most)
		return messages, "", err
	}
	if !slices.Contains([]string{"fs", "sftp", "ftp", "s3"}, s.Type) {
		content, err := os.ReadFile(file)
		note = fmt.Sprintf("the file is the content of one message; add the metadata of the consumer %s with --meta", s.Type)
		return []ports.Delivery{{Batch: message.NewBatch(bridge.Import([]*component.Message{{Content: content}}))}}, note, err
	}
	config := files.ReadConsumerConfig(f.analyzer.options(s), f.analyzer.env(s))
	if name := filepath.Base(file); !config.Filter.Matches(name) || config.Filter.Hides(name) {
		note = fmt.Sprintf("the consumer's filter would not take a file named %s", name)
	}
	read, err := config.ReadSample(ctx, file, cmp.Or(document.Value(s.Options, "directory"), &yaml.Node{Value: "."}).Value, most)
	for _, d := range read {
		messages = append(messages, ports.Delivery{Batch: message.NewBatch(bridge.Import(d.Parts)), Fault: d.Fault})
	}
	return messages, note, err
}

// scanTimeout ends the reading of a sample that an input of Benthos tries again and again.
const scanTimeout = 20 * time.Second

// scanSample runs an input of Benthos that reads files, with the sample as its only path.
func (f *Factory) scanSample(ctx context.Context, s *steptree.Step, file string, most int) (messages []ports.Delivery, err error) {
	if _, err := os.Stat(file); err != nil {
		return nil, err
	}
	text := func(value string) *yaml.Node { return &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Value: value} }
	options := document.Omit(s.Options, "paths", "delete_on_finish")
	options.Content = append(options.Content, text("paths"), &yaml.Node{Kind: yaml.SequenceNode, Content: []*yaml.Node{text(file)}})
	input, err := benthos.NewConsumer(f.runtime, s.Path, &yaml.Node{Kind: yaml.MappingNode, Content: []*yaml.Node{text(s.Type), options}}, false)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, scanTimeout)
	defer cancel()
	for err = input.Open(ctx); err == nil && len(messages) < most; {
		var d *ports.Delivery
		if d, err = input.Receive(ctx); err == nil {
			messages = append(messages, ports.Delivery{Batch: d.Batch.Copy(), Fault: d.Fault})
			err = d.Settle(ctx, nil)
		}
	}
	if errors.Is(err, component.ErrEndOfInput) {
		err = nil
	}
	return messages, errors.Join(err, input.Close(ctx))
}
