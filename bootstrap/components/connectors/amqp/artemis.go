package amqp

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/Azure/go-amqp"
)

// artemisDuplicateID is the property by which Artemis removes duplicates.
const artemisDuplicateID = "_AMQ_DUPL_ID"

// artemisManager calls the operations of ActiveMQServerControl. The broker sends its responses to a temporary queue.
type artemisManager struct{ requester }

func newArtemisManager(ctx context.Context, c *connection) (*artemisManager, error) {
	sender, err := c.session.NewSender(ctx, "activemq.management", nil)
	if err != nil {
		return nil, managementError(err)
	}
	receiver, err := c.session.NewReceiver(ctx, "", &amqp.ReceiverOptions{DynamicAddress: true, SourceCapabilities: []string{kindTemporaryQueue}})
	if err != nil {
		return nil, managementError(err)
	}
	return &artemisManager{requester{sender, receiver}}, nil
}

// manageArtemis calls use with a manager on a separate connection, so that a refusal does not affect the messages.
func (c *config) manageArtemis(ctx context.Context, at endpoint, use func(context.Context, *artemisManager) error) error {
	conn, err := c.dialEndpoint(ctx, at, newContainerID())
	if err != nil {
		return err
	}
	defer conn.close(ctx)
	ctx, done := conn.bound(ctx, c.timeout)
	defer done()
	m, err := newArtemisManager(ctx, conn)
	if err != nil {
		return err
	}
	return use(ctx, m)
}

// call decodes the result of an operation. Some operations return JSON inside a string.
func (m *artemisManager) call(ctx context.Context, result any, operation string, arguments ...any) error {
	body, err := json.Marshal(append([]any{}, arguments...))
	if err != nil {
		return err
	}
	response, err := m.request(ctx, &amqp.Message{
		Properties:            &amqp.MessageProperties{ReplyTo: new(m.receiver.Address())},
		ApplicationProperties: map[string]any{"_AMQ_ResourceName": "broker", "_AMQ_OperationName": operation},
		Value:                 string(body),
	})
	if err != nil {
		return err
	}
	text, _ := response.Value.(string)
	var results []json.RawMessage
	if response.ApplicationProperties["_AMQ_OperationSucceeded"] != true || json.Unmarshal([]byte(text), &results) != nil || len(results) != 1 {
		return fmt.Errorf("%w: %s: %.300s", errNoManagement, operation, text)
	}
	if _, wantsText := result.(*string); !wantsText && json.Unmarshal(results[0], &text) == nil {
		results[0] = []byte(text)
	}
	if err := json.Unmarshal(results[0], result); err != nil {
		return fmt.Errorf("%w: %s has an unknown result: %w", errNoManagement, operation, err)
	}
	return nil
}

// artemisRow has the columns of queues, addresses and connections that are used here.
type artemisRow struct {
	Name            string      `json:"name"`
	Address         string      `json:"address"`
	Filter          string      `json:"filter"`
	MessageCount    json.Number `json:"messageCount"`
	DeliveringCount json.Number `json:"deliveringCount"`
	ScheduledCount  json.Number `json:"scheduledCount"`
	ConnectionID    string      `json:"connectionID"`
	ClientID        string      `json:"clientID"`
}

func (m *artemisManager) list(ctx context.Context, operation, field, comparison, value string) ([]artemisRow, error) {
	filter, err := json.Marshal(map[string]string{"field": field, "operation": comparison, "value": value})
	if err != nil {
		return nil, err
	}
	var page struct {
		Data []artemisRow `json:"data"`
	}
	err = m.call(ctx, &page, operation, string(filter), 1, 200)
	return page.Data, err
}

// queue accepts a fully qualified name, address::queue.
func (m *artemisManager) queue(ctx context.Context, name string) (artemisRow, error) {
	if _, short, qualified := strings.Cut(name, "::"); qualified {
		name = short
	}
	rows, err := m.list(ctx, "listQueues", "name", "EQUALS", name)
	if err != nil {
		return artemisRow{}, err
	}
	if i := slices.IndexFunc(rows, func(row artemisRow) bool { return row.Name == name }); i >= 0 {
		return rows[i], nil
	}
	return artemisRow{}, errNotFound
}

func (m *artemisManager) waiting(ctx context.Context, queue string) (int64, error) {
	row, err := m.queue(ctx, queue)
	if err != nil {
		return 0, err
	}
	delivering, _ := row.DeliveringCount.Int64()
	scheduled, _ := row.ScheduledCount.Int64()
	all, err := row.MessageCount.Int64()
	return max(0, all-delivering-scheduled), err
}

// artemisSettings are address settings. The broker leaves out those that have their default.
type artemisSettings struct {
	MaxDeliveryAttempts int    `json:"maxDeliveryAttempts"`
	FullPolicy          string `json:"addressFullMessagePolicy"`
	PageFullPolicy      string `json:"pageFullMessagePolicy"`
	AutoCreateQueues    bool   `json:"autoCreateQueues"`
	AutoCreateAddresses bool   `json:"autoCreateAddresses"`
	AutoDeleteQueues    bool   `json:"autoDeleteQueues"`
	IDCacheSize         int    `json:"idCacheSize"`
}

func (m *artemisManager) settings(ctx context.Context, d destination) (artemisSettings, error) {
	settings := artemisSettings{MaxDeliveryAttempts: 10, AutoCreateQueues: true, AutoCreateAddresses: true, AutoDeleteQueues: true, IDCacheSize: -1}
	address, _, _ := strings.Cut(d.name, "::")
	err := m.call(ctx, &settings, "getAddressSettingsAsJSON", address)
	return settings, err
}

func (m *artemisManager) check(ctx context.Context, d destination) error {
	settings, err := m.settings(ctx, d)
	if err != nil || settings.AutoCreateAddresses && (d.kind == kindTopic || settings.AutoCreateQueues) {
		return err
	}
	operation, field := "listAddresses", "name"
	if d.kind == kindQueue && !settings.AutoCreateQueues {
		if _, err := m.queue(ctx, d.name); !errors.Is(err, errNotFound) {
			return err
		}
		operation, field = "listQueues", "address"
	}
	address, _, _ := strings.Cut(d.name, "::")
	rows, err := m.list(ctx, operation, field, "EQUALS", address)
	if err == nil && len(rows) == 0 {
		return errNotFound
	}
	return err
}

// checkBindings returns errUnsubscribed if an address has neither a queue nor a divert. The broker adds the bindings of wildcards only with
// the first message, so a queue also counts if the text before its wildcard matches.
func (m *artemisManager) checkBindings(ctx context.Context, d destination) error {
	address, _, _ := strings.Cut(d.name, "::")
	var bindings string
	if err := m.call(ctx, &bindings, "listBindingsForAddress", address); err != nil || bindings != "" {
		return err
	}
	for _, wildcard := range []string{"#", "*"} {
		rows, err := m.list(ctx, "listQueues", "address", "CONTAINS", wildcard)
		if err != nil || slices.ContainsFunc(rows, func(row artemisRow) bool {
			return strings.HasPrefix(address+".", row.Address[:strings.IndexAny(row.Address+"#", "#*")])
		}) {
			return err
		}
	}
	return errUnsubscribed
}

// rememberedIDs returns how many ids the duplicate detection of an address keeps across a restart.
func (m *artemisManager) rememberedIDs(ctx context.Context, settings artemisSettings) (size int, err error) {
	if size = settings.IDCacheSize; size < 0 {
		if err := m.call(ctx, &size, "getIDCacheSize"); err != nil {
			return 0, err
		}
	}
	persists := false
	if err := m.call(ctx, &persists, "isPersistIDCache"); err != nil || !persists {
		return 0, err
	}
	return size, nil
}

// evict closes the connections whose container id begins with one of the prefixes, except keep. It returns their number.
func (m *artemisManager) evict(ctx context.Context, prefixes []string, keep string) (evicted int, err error) {
	for _, prefix := range prefixes {
		rows, err := m.list(ctx, "listConnections", "clientID", "CONTAINS", prefix)
		if err != nil {
			return evicted, err
		}
		for _, row := range rows {
			if !strings.HasPrefix(row.ClientID, prefix) || row.ClientID == keep {
				continue
			}
			var closed bool
			if err := m.call(ctx, &closed, "closeConnectionWithID", row.ConnectionID); err != nil {
				return evicted, err
			}
			if closed {
				evicted++
			}
		}
	}
	return evicted, nil
}

// artemisSubscription returns the name of the queue of a shared durable subscription without a client id.
func artemisSubscription(name string) string { return name + ":global" }

// checkSubscription refuses to change a subscription that has messages: Artemis would delete it and create it again.
func (m *artemisManager) checkSubscription(ctx context.Context, name, topic, selector string) error {
	row, err := m.queue(ctx, artemisSubscription(name))
	if errors.Is(err, errNotFound) {
		return nil
	}
	if err != nil || row.Address == topic && row.Filter == selector || row.MessageCount == "0" {
		return err
	}
	return refusedError{fmt.Errorf("the subscription %q has the topic %q and the selector %q, and changing them would delete its %s messages; "+
		"consume them first, or choose another name", name, row.Address, row.Filter, row.MessageCount)}
}
