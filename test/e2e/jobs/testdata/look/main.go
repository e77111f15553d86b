// Command look is an agent that receives every message of every workflow, and changes none.
package main

import (
	"context"
	"time"

	"github.com/understudy-ha/understudy/plugins/contract"
	"github.com/understudy-ha/understudy/profiler"
)

type agent struct{}

func (agent) Premain(context.Context, contract.Premain) (contract.Manifest, error) {
	messages := &profiler.MessageInterest{Late: profiler.LateFail, Timeout: 10 * time.Second}
	return contract.Manifest{Interests: []contract.Interest{{Kind: profiler.KindWorkflow, Messages: messages}}}, nil
}

func (agent) Message(context.Context, profiler.Message) (profiler.MessageChange, error) {
	return profiler.MessageChange{}, nil
}

func main() { contract.Serve(agent{}) }
