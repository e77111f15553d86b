package spec

import (
	"cmp"
	"fmt"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
)

// checkStreams reports the workflows whose consumer leaves the content in its source (Traits.Streams), but that would need the content
// elsewhere, or would release the source before the producer has it.
func checkStreams(cfg *Config, factory ports.Factory) (faults []error) {
	for _, channel := range cfg.Channels {
		for _, w := range channel.Workflows {
			if w.Consumer.Node == nil || w.Consumer.Type == "" || !streams(factory, w.Consumer) {
				continue
			}
			fault := func(at ports.Spec, text string) {
				faults = append(faults, fmt.Errorf("%s:%d: workflow %s: with stream: true %s", at.File, at.Node.Line, w.ID, text))
			}
			if len(w.Services) > 0 {
				fault(w.Consumer, "there can be no services, because they would not get the content; remove them, or read the file as records")
			}
			if w.Producer.Node != nil && w.Producer.Type != "" && !streams(factory, w.Producer) {
				fault(w.Producer, "the producer must be fs, sftp, ftp or s3, without append and collect, and its name cannot depend on the content")
			}
			if nearest := cmp.Or(w.OnError, channel.OnError, cfg.OnError); nearest == nil || !nearest.Source {
				fault(w.Consumer, "a file that fails has to stay in its folder; set on-error: source")
			}
			if w.Acknowledge == AcknowledgeEarly || w.OnTakeover != TakeoverReplay {
				fault(w.Consumer, "a file has to stay in its folder until it is written; remove acknowledge: early and on-takeover")
			}
		}
	}
	return faults
}

func streams(factory ports.Factory, spec ports.Spec) bool {
	var panicked error // building the component reports it
	defer ports.Recover("reading of "+spec.Path, &panicked)
	return factory.Traits(spec).Streams
}
