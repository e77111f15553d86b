package components

import (
	"strings"

	"github.com/understudy-ha/understudy/bootstrap/components/document"
	"github.com/understudy-ha/understudy/bootstrap/components/fs"
)

// folders are the fs components of an adapter file.
type folders struct {
	consumers []consumes
	producers []produces
}

type consumes struct {
	fs.ConsumerConfig
	workflow string
	line     int
}

type produces struct {
	fs.ProducerConfig
	// of is the workflow, or, for an on-error, the channel or the adapter that it serves.
	of     string
	source document.Source
	line   int
}

// loops warns of what comes back to the producer that has written it, whatever workflows it goes through, for ever.
func (f *folders) loops() (warnings []error) {
	for i, p := range f.producers {
		for _, c := range f.consumers {
			if c.Takes(p.ProducerConfig) && f.leads(c.workflow, i, map[string]bool{}) {
				warnings = append(warnings, p.source.Fault(p.line, "producer fs: the consumer of line %d takes what this writes into %s, and it comes back here, "+
					"for ever; unless that is meant, give one of them another folder, or that consumer a filter", c.line, p.Directory))
			}
		}
	}
	return warnings
}

// leads says whether what a workflow takes may come to a producer. seen are the workflows that have been looked at.
func (f *folders) leads(workflow string, to int, seen map[string]bool) bool {
	if seen[workflow] {
		return false
	}
	seen[workflow] = true
	for i, p := range f.producers {
		if !strings.HasPrefix(workflow+"/", p.of+"/") {
			continue
		}
		if i == to {
			return true
		}
		for _, c := range f.consumers {
			if c.Takes(p.ProducerConfig) && f.leads(c.workflow, to, seen) {
				return true
			}
		}
	}
	return false
}
