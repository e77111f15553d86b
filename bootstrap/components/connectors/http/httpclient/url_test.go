package httpclient

import (
	"fmt"
	"net/url"
	"strings"
	"testing"

	"github.com/redpanda-data/benthos/v4/public/service"
)

// expand returns the URL for a message with this content. V in the template stands for the content.
func expand(t *testing.T, template, value string) (*url.URL, error) {
	t.Helper()
	instance, err := build(t, PollerDefinition(), &Shared{}, fmt.Sprintf("url: %q", strings.ReplaceAll(template, "V", "${! content() }")))
	if err != nil {
		t.Fatal(err)
	}
	return instance.Component.(*Poller).config.address.expand(instance.Export(t.Context(), service.MessageBatch{service.NewMessage([]byte(value))}))
}

func TestValuesStayInTheirPlace(t *testing.T) {
	const refused = ""
	const optional = `http://h/?a=1${! ("&next=" + content().string()) }`
	for _, test := range []struct{ template, value, want string }{
		{"http://h/orders/V", "a/b?c=d#e 100%", "http://h/orders/a%2Fb%3Fc=d%23e%20100%25"},
		{"http://h/orders/V", "a..b", "http://h/orders/a..b"},
		{"http://h/orders/V", "..", refused},
		{"http://h/orders/V", "x/../../admin", refused},
		{"http://h/orders/V", `..\admin`, refused},
		{"http://h/orders/V", "..;x", refused},
		{"http://h/orders/VV/x", ".", refused},
		{"http://h/orders/V/cancel", "", refused},
		{"http://h/V.json", "a", "http://h/a.json"},
		{"http://h/?q=V&b=1", "1&admin=true +#", "http://h/?q=1%26admin%3Dtrue%20%2B%23&b=1"},
		{"http://h/?q=${! content().escape_url_query() }", "a&b", "http://h/?q=a%26b"},
		{"http://h/${! content().escape_url_query() }", "..", refused},
		{`http://h/${! {"a": "}"}.a }/V`, "b", "http://h/%7D/b"},
		{optional, "x&admin=1", "http://h/?a=1&next=x%26admin%3D1"},
		{optional, "x&next=y", refused},
		{`http://h/a${! "?b=1&c=2" }`, "", "http://h/a?b=1&c=2"},
		{`http://h/a${! "?b=%s&c=2".format(content()) }`, "1", refused},
		{"http://h/?V", "a=1%2B&b=ä #", "http://h/?a=1%2B&b=%C3%A4%20%23"},
		{"http://h/?V=1", "a=1&b", "http://h/?a%3D1%26b=1"},
		{`http://h/?${! "q=" + content().string() }`, "1&b=2", "http://h/?q=1%26b%3D2"},
		{`http://h/?${! "a=%s&b=2".format(content()) }`, "1", refused},
		{`http://h/api${! @http_server_request_path | content() }`, "/a b/c?d", "http://h/api/a%20b/c%3Fd"},
		{`http://h/api${! @http_server_request_path | content() }`, "/../c", refused},
		{`http://h/${! 0.ts_format("2006/01/02", "UTC") }/V`, "a/b", "http://h/1970/01/01/a%2Fb"},
		{`http://h/orders${! "/" + content().string() }`, "..", refused},
		{"http://h.testV", "/a/b?c", "http://h.test/a/b%3Fc"},
		{"http://h.testV", "/a/../b", refused},
		{"http://h.testV/x", ".other.test", refused},
		{"http://h.testV/x", "@other.test", refused},
		{"http://h.testV/x", "ing", refused},
		{"http://h:80V/x", "80", refused},
		{"http://V.h.test/x", "tenant-1", "http://tenant-1.h.test/x"},
		{"http://V.h.test/x", "other.test/", refused},
		{"http://shop-V.h.test/x", "/", refused},
		{"http://shop-V:80/x", "eu", "http://shop-eu:80/x"},
		{"http://shop-V/x", "eu.other.test", refused},
		{"http://h:V/x", "81", "http://h:81/x"},
		{"http://h:V/x", "1@other.test", refused},
		{"http://u:V@h/x", "p/@", "http://u:p%2F%40@h/x"},
		{"http://V/x", "h.test:81", "http://h.test:81/x"},
		{"http://V/x", "h.test/y?", refused},
		{"V", "https://h.test/a/../b?c=d&e", "https://h.test/a/../b?c=d&e"},
		{`${! "http://h/a" }/V`, "b?c", "http://h/a/b%3Fc"},
	} {
		got := refused
		if u, err := expand(t, test.template, test.value); err == nil {
			got = u.String()
		}
		if got != test.want {
			t.Errorf("%s with %q: %q, want %q", test.template, test.value, got, test.want)
		}
	}
}

// A value either is refused, or arrives as it is in its segment and in its parameter.
func FuzzURLValue(f *testing.F) {
	for _, value := range []string{"a", "%2e%2e", "ä\x00\xff\r\n", "a/b&c=d?e#f;g"} {
		f.Add(value)
	}
	f.Fuzz(func(t *testing.T, value string) {
		made, err := expand(t, "http://h.test/orders/V/items?q=V", value)
		if err != nil {
			return
		}
		u, err := url.Parse(made.String())
		if err != nil {
			t.Fatal(err)
		}
		if u.Host != "h.test" || u.Path != "/orders/"+value+"/items" || strings.Count(u.EscapedPath(), "/") != 3 || len(u.Query()) != 1 || u.Query().Get("q") != value {
			t.Errorf("%q gives %s", value, u)
		}
	})
}
