package builtins_test

import (
	"encoding/json"
	"fmt"
	"math"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redpanda-data/benthos/v4/public/bloblang"
	"github.com/redpanda-data/benthos/v4/public/service"

	_ "github.com/understudy-ha/understudy/bootstrap/components/runtime/exact" // its methods must pass these tests too
)

// Nothing that a message can have in it makes Bloblang panic: each function, method and operator is called with odd values. What shows
// here after an update of Benthos wants a replacement in bloblang.go.
func TestBloblangDoesNotPanic(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	calls := 0
	try := func(call string, values ...[]any) {
		query, err := bloblang.Parse("root = " + call)
		if err != nil {
			return // other arguments are wanted
		}
		var content map[string]any
		defer func() {
			if fault := recover(); fault != nil {
				t.Errorf("%s panics: %v, with %.200v", call, fault, content)
			}
		}()
		for range 500 {
			content = map[string]any{}
			for i, of := range values {
				content[string(rune('a'+i))] = of[random.IntN(len(of))]
			}
			m := service.NewMessage(nil)
			m.SetStructured(content)
			if result, err := m.BloblangQuery(query); err == nil && result != nil {
				_, _ = result.AsBytes()
			}
			calls++
		}
	}
	// Arguments come from what the documentation has in quotes, too: names of schemes and the like.
	with := func(call string, target []any, params bloblang.TemplateParamsData, documentation string) {
		texts := odd["string"]
		for _, quoted := range regexp.MustCompile("`([^`\\s]+)`|\"([^\"\\s]+)\"").FindAllStringSubmatch(documentation, -1) {
			texts = append(texts, quoted[1]+quoted[2])
		}
		var names []string
		var values [][]any
		if target != nil {
			values = append(values, slices.Concat(target, texts))
		}
		if params.Variadic {
			params.Definitions = make([]bloblang.TemplateParamData, 2)
		}
		for i := 0; ; i++ {
			try(call+"("+strings.Join(names, ", ")+")", values...)
			if i == len(params.Definitions) {
				return
			}
			names = append(names, "this."+string(rune('a'+len(values))))
			switch of := odd[params.Definitions[i].ValueType]; {
			case params.Definitions[i].ValueType == "string":
				values = append(values, texts)
			case of != nil:
				values = append(values, of)
			default:
				values = append(values, anything)
			}
		}
	}
	bloblang.GlobalEnvironment().WalkFunctions(func(name string, v *bloblang.FunctionView) {
		data := v.TemplateData()
		with(name, nil, data.Params, fmt.Sprint(data))
	})
	bloblang.GlobalEnvironment().WalkMethods(func(name string, v *bloblang.MethodView) {
		data := v.TemplateData()
		with("this.a."+name, anything, data.Params, fmt.Sprint(data))
	})
	for _, operator := range strings.Fields("+ - * / % == != < > <= >= && || |") {
		try("this.a "+operator+" this.b", anything, anything)
	}
	if calls < 50_000 {
		t.Errorf("only %d calls", calls)
	}
}

// odd are values for each type of parameter. Numbers are so large that what would take all memory panics instead.
var odd = map[string][]any{
	"integer": {int64(-1), int64(0), int64(1), int64(16), int64(1 << 50), int64(math.MinInt64), int64(math.MaxInt64)},
	"float":   {math.NaN(), math.Inf(1), math.Inf(-1), 1e300, -0.5, json.Number("1e400"), json.Number("x"), uint64(math.MaxUint64)},
	"string": {
		"", "a", "0123456789abcdef", "ä€😀", "a,b\n\"c", "\xff\xfe", "%", "%!d%Q", "(", "a.0.b", "-1", `[1,{"a":[null]}]`, "2020-01-01T00:00:00Z",
	},
	"bool":      {true, false},
	"timestamp": {time.Time{}, time.Unix(1<<40, 0), "x"},
}

var anything = slices.Concat([]any{
	nil, true, time.Time{}, []byte{}, []byte("0123456789abcdef"), []any{}, []any{nil, "a", int64(2), 1.5}, []any{"b", "a"},
	[]any{[]any{int64(1)}, []any{int64(1)}}, []any{map[string]any{"a": int64(1)}, map[string]any{"a": []byte("x")}},
	map[string]any{}, map[string]any{"a": []any{map[string]any{"b": nil}}, "": "x"},
}, odd["integer"], odd["float"], odd["string"])

func TestReplacements(t *testing.T) {
	const keys = `"0123456789abcdef", "0123456789abcdef"`
	for call, want := range map[string]string{
		`bytes(length: 2).length()`:                      "2",
		`bytes(this.less)`:                               "out of range",
		`bytes(1000000000000)`:                           "would make 1000000000000 bytes",
		`nanoid().length()`:                              "21",
		`nanoid(3, "a")`:                                 `"aaa"`,
		`range(start: 4, stop: 0, step: -2)`:             "[4,2]",
		`range(1, 3)`:                                    "[1,2]",
		`range(3, 1)`:                                    "must be < stop",
		`range(0, this.more)`:                            "would make",
		`this.text.repeat(2)`:                            `"abab"`,
		`this.text.repeat(this.more)`:                    "would make",
		`this.more.repeat(2)`:                            "got number",
		`this.text.compress("lz4").decompress("lz4")`:    `"YWI="`, // bytes are base64 in JSON
		`this.text.compress("lz4", this.more)`:           "compress: ",
		`this.text.compress("none")`:                     "not recognised",
		`this.text.encrypt_aes("gcm", ` + keys + `)`:     "nonce",
		`this.text.encrypt_aes("ctr", "short", "short")`: "key size",
		`this.text.encrypt_aes("ctr", ` + keys + `).decrypt_aes("ctr", ` + keys + `).string()`: `"ab"`,
	} {
		got := ""
		query, err := bloblang.Parse("root.it = " + call)
		if err == nil {
			var result any
			result, err = query.Query(map[string]any{"less": int64(-1), "more": int64(math.MaxInt64), "text": "ab"})
			text, _ := json.Marshal(result)
			got = string(text)
		}
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, want) {
			t.Errorf("%s: %s, want %s", call, got, want)
		}
	}
}

// Benthos's own decrypts in place: the next attempt would decrypt what is decrypted.
func TestDecryptLeavesTheMessageAsItWas(t *testing.T) {
	query, err := bloblang.Parse(`root = content().decrypt_aes("cbc", "0123456789abcdef", "0123456789abcdef")`)
	must(t, err)
	m := service.NewMessage([]byte("0123456789abcdef"))
	_, err = m.Copy().BloblangQuery(query)
	must(t, err)
	if content, _ := m.AsBytes(); string(content) != "0123456789abcdef" {
		t.Errorf("it is %q now", content)
	}
}
