// Package subprocess replaces Benthos's input, processor and output of that name. It has the same options, but starts the program through
// the node's launcher, so that the program runs only on the master and ends with the term.
package subprocess

import (
	"bufio"
	"errors"

	"github.com/redpanda-data/benthos/v4/public/service"

	"github.com/understudy-ha/understudy/bootstrap/components/child"
	"github.com/understudy-ha/understudy/bootstrap/supervisor"
)

const name = "subprocess"

// Register adds the three components.
func Register(environment *service.Environment, launcher child.Launcher) error {
	maxBuffer := func() *service.ConfigField { return service.NewIntField("max_buffer").Default(bufio.MaxScanTokenSize) }
	codec := func(field string, others ...string) *service.ConfigField {
		return service.NewStringEnumField(field, append([]string{codecLines}, others...)...).Default(codecLines)
	}
	return errors.Join(
		environment.RegisterInput(name, spec(codec("codec"), service.NewBoolField("restart_on_exit").Default(false), maxBuffer()),
			func(parsed *service.ParsedConfig, resources *service.Resources) (service.Input, error) {
				return newInput(parsed, launcher, resources.Logger())
			}),
		environment.RegisterProcessor(name,
			spec(maxBuffer(), codec("codec_send", codecPrefixed, codecNetstring), codec("codec_recv", codecPrefixed, codecNetstring)),
			func(parsed *service.ParsedConfig, resources *service.Resources) (service.Processor, error) {
				return newProcessor(parsed, launcher, resources.Logger())
			}),
		environment.RegisterBatchOutput(name, spec(codec("codec")),
			func(parsed *service.ParsedConfig, resources *service.Resources) (service.BatchOutput, service.BatchPolicy, int, error) {
				out, err := newOutput(parsed, launcher, resources.Logger())
				return out, service.BatchPolicy{}, 1, err
			}))
}

func spec(fields ...*service.ConfigField) *service.ConfigSpec {
	return service.NewConfigSpec().Fields(service.NewStringField("name"), service.NewStringListField("args").Default([]any{})).Fields(fields...)
}

// command is the program of a component.
type command struct {
	launcher child.Launcher
	job      supervisor.Job
	log      *service.Logger
}

func newCommand(parsed *service.ParsedConfig, launcher child.Launcher, log *service.Logger) (command, error) {
	launcher.Prepare()
	program, nameErr := parsed.FieldString("name")
	args, argsErr := parsed.FieldStringList("args")
	return command{launcher: launcher, job: supervisor.Job{Name: program, Args: args}, log: log}, errors.Join(nameErr, argsErr)
}
