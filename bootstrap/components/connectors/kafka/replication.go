package kafka

import (
	"cmp"
	"context"
	"fmt"

	"github.com/understudy-ha/understudy/bootstrap/components/runtime/problem"
)

const codeServerSettings = "server-settings"

// usualReplicas is what a state topic gets if its producer has no fixed topic, and there are that many brokers.
const usualReplicas = 3

// stateReplicas returns how many replicas a state topic needs, so that it is available whenever the producer's topic is.
func stateReplicas(topic topicInfo, stated int) int {
	return cmp.Or(stated, topic.replicas, min(topic.brokers, usualReplicas))
}

// underReplicated describes what the loss of one of several brokers would cost, or returns "". Either topic may be the zero value.
func underReplicated(topic, state topicInfo, stated int) string {
	switch {
	case topic.replicas == 1 && topic.brokers > 1 && stated != 1:
		return fmt.Sprintf("writes to the topic %s, which has one replica, so a crash of its broker can lose records", topic.name)
	case state.replicas > 0 && state.replicas < stateReplicas(topic, stated):
		return fmt.Sprintf("has too few replicas (%d) of its state topic %s, so the loss of a broker can stop it", state.replicas, state.name)
	}
	return ""
}

// checkTopics checks the connection, and reports in health if the topics have too few replicas.
func (w *writer) checkTopics(ctx context.Context) error {
	topic, err := w.admin.reach(ctx, w.topic)
	if err != nil {
		return err
	}
	var state topicInfo
	if w.ledger != nil {
		state, _ = w.admin.describe(ctx, w.transactor.id) // the next transaction reports a failure
	}
	w.reportReplicas(topic, state)
	return nil
}

func (p *producer) reportReplicas(topic, state topicInfo) {
	text := underReplicated(topic, state, p.topic.replicas)
	if text == "" {
		p.problems.Clear(codeServerSettings)
		return
	}
	p.problems.Set(problem.Problem{
		Code: codeServerSettings, Text: text, Remedy: "Add replicas with kafka-reassign-partitions.sh, or state their number in the option replicas.",
	})
}
