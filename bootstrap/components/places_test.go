package components_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/understudy-ha/understudy/bootstrap/components"
	"github.com/understudy-ha/understudy/plugins/component"
	"github.com/understudy-ha/understudy/profiler"
)

func TestPlaces(t *testing.T) {
	const reads, writes = profiler.KindConsumer, profiler.KindProducer
	const webhook = "https://chat/hooks/hunter2"
	f := factory(t, components.Options{Secrets: []string{webhook}})
	for _, c := range []struct {
		kind                profiler.Kind
		text, label, server string
	}{
		{reads, `fs: {directory: /srv/in}`, "/srv/in", ""},
		{reads, `http: {address: "0.0.0.0:8080"}`, "/post", "0.0.0.0:8080"},
		{reads, `cron: {schedule: "0 8 * * *"}`, "0 8 * * *", ""},
		{reads, `kafka: {brokers: ["k1:9092", "k2:9092"], topic: [orders, returns]}`, "orders, returns", "k1:9092"},
		{reads, `sql: {url: "postgres://shop:hunter2@db1:5432,db2:5432/shop", table: orders}`, "orders", "db1:5432"},
		{reads, `file: {paths: [a.csv]}`, "a.csv", ""},
		{writes, `sftp: {url: "sftp://shop@partner:22", directory: out}`, "out", "partner:22"},
		{writes, `amqp: {url: ["amqp://shop:hunter2@mq"], queue: orders}`, "orders", "mq"},
		{writes, `smtp: {url: "smtp://mail", to: office@example.com, subject: Report}`, "office@example.com", "mail"},
		{writes, `subprocess: {name: lpr, args: [hunter2]}`, "lpr", ""},
		{writes, `sql: {url: "mysql://shop:hunter2@db/shop?tls=true", statement: 'insert into "sales".orders(id) values ($1) on conflict do update set id = 1'}`, "sales.orders", "db/shop"},
		{writes, `sql: {url: "postgres://db/shop", statement: "with old as (delete from carts) update stock set note = '; call hunter2'"}`, "carts, stock", "db/shop"},
		{writes, `http: {url: "https://shop:hunter2@erp/orders?key=hunter2#hunter2"}`, "erp/orders", ""},
		{writes, `http: {url: "https://hunter2@[::1]:8443/orders;session=hunter2"}`, "[::1]:8443/orders", ""},
		{writes, `http: {url: "https://shop:hunter2/x@erp/orders"}`, "erp/orders", ""},
		{writes, `http: {url: 'https://erp/orders/${! meta("hunter2") }'}`, "erp/orders/…", ""},
		{writes, `http: {url: 'https://shop:hunter2${! meta("a") }@erp/${! meta("b") }'}`, "", ""},
		{writes, `mllp: {address: "lab.example:2575"}`, "lab.example:2575", ""},
		{writes, `http: {url: "` + webhook + `"}`, "***", ""},
		{writes, `drop: {}`, "", ""},
	} {
		places := f.Places(spec(t, c.kind, c.text))
		if len(places) != 1 || places[0].Label != c.label || places[0].Server != c.server || strings.Contains(places[0].Name, "hunter2") {
			t.Errorf("%s is at %+v, want %q on %q", c.text, places, c.label, c.server)
		}
	}
}

// The map of the console would call such a component by its type alone.
func TestEveryBuiltinHasAPlace(t *testing.T) {
	kinds := map[component.Kind]profiler.Kind{component.KindConsumer: profiler.KindConsumer, component.KindProducer: profiler.KindProducer}
	withoutPlace := map[string]bool{"all": true, "reply": true, "queue": true}
	f := factory(t, components.Options{})
	for _, definition := range components.Builtin() {
		kind, isEnd := kinds[definition.Spec.Kind]
		if !isEnd || withoutPlace[definition.Spec.Name] {
			continue
		}
		options := map[string]string{}
		for _, option := range definition.Spec.Options {
			if option.Required {
				options[option.Name] = "somewhere"
			}
		}
		text, err := json.Marshal(map[string]map[string]string{definition.Spec.Name: options})
		must(t, err)
		if places := f.Places(spec(t, kind, string(text))); len(places) != 1 || places[0].Label == "" {
			t.Errorf("the %s %s is at %+v; give its option a usual name, or set Place in its component.Declaration", kind, text, places)
		}
	}
}
