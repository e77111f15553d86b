package httpbenthos

import (
	"fmt"
	"testing"

	_ "github.com/redpanda-data/benthos/v4/public/components/pure"
	"gopkg.in/yaml.v3"

	"github.com/understudy-ha/understudy/bootstrap/components/benthos/native"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/bridge"
	"github.com/understudy-ha/understudy/plugins/component"
)

func typeOf(kind component.Kind, name string) native.Type {
	found, _ := Types(nil).Find(kind, name)
	return found
}

func parse(kind component.Kind, name, options string) (*bridge.Instance, error) {
	var document yaml.Node
	if err := yaml.Unmarshal([]byte(options), &document); err != nil {
		return nil, err
	}
	return typeOf(kind, name).Parse(document.Content[0], component.Env{})
}

func TestAnEmptySignatureIsNotAnAbsentOne(t *testing.T) {
	for options, valid := range map[string]bool{
		"{}": true, "signature: {scheme: github, secret: a}": true,
		"signature: {}": false, "signature:": false, `signature: ""`: false, "signature: {scheme: github, secret: }": false,
	} {
		if _, err := parse(component.KindConsumer, "http_server", options); (err == nil) != valid {
			t.Errorf("%s: %v", options, err)
		}
	}
}

// Released files were read by Benthos, so its spellings stay valid, and options that are not set keep their defaults.
func TestSpellingsOfBenthos(t *testing.T) {
	instance, err := parse(component.KindProducer, "http_client", `
url: http://there
follow_redirects: no
retries: 0x10
timeout: -1s
compression: ""
dump_request_log_level: debug
basic_auth: {enabled: yes, username: u, password: 0123}
jwt: {claims: {exp: 123, sub: "123"}}
`)
	if err != nil {
		t.Fatal(err)
	}
	c := instance.Config
	got := fmt.Sprintf("%t %d %s %s %s %v %s %#v", c.Bool("follow_redirects"), c.Int("retries"), c.Duration("timeout"), c.String("compression"),
		c.String("dump_request_log_level"), c.Ints("backoff_on"), c.Object("basic_auth").String("password"), c.Object("jwt").Any("claims").Value())
	if want := `false 16 0s none DEBUG [429] 0123 map[string]interface {}{"exp":123, "sub":"123"}`; got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}

	for options, want := range map[string]string{
		"{}":                             "[POST] map[Content-Type:application/octet-stream]",
		"sync_response: {status: 201}":   "[POST] map[Content-Type:application/octet-stream]",
		"sync_response: {headers: {}}":   "[POST] map[]",
		"{allowed_verbs: [GET], cors: }": "[GET] map[Content-Type:application/octet-stream]",
	} {
		instance, err := parse(component.KindConsumer, "http_server", options)
		if err != nil {
			t.Fatal(err)
		}
		if got := fmt.Sprint(instance.Config.Strings("allowed_verbs"), instance.Config.Object("sync_response").Map("headers")); got != want {
			t.Errorf("%s: got %s, want %s", options, got, want)
		}
	}
}
