package jolt_test

import (
	"strings"
	"testing"

	"github.com/understudy-ha/understudy/bootstrap/components/formats/jolt"
)

func TestOperations(t *testing.T) {
	const input = `{"id":1.10,"tag1":"b","tag2":null,"lines":[{"sku":"x","n":2,"kind":"tool"},{"sku":"y","n":3,"kind":"part"}],"at":99999999999}`
	for _, c := range []struct{ operation, spec, want string }{
		{"shift", `{"tag*":"tags[]","id":["a.b","c"]}`, `{"a":{"b":1.10},"c":1.10,"tags":["b",null]}`},
		{"shift", `{"tag*":"t-&(0,1)"}`, `{"t-1":"b","t-2":null}`},
		{"shift", `{"lines":{"*":{"n":"@(1,sku)","$":"rows"}}}`, `{"rows":["0","1"],"x":2,"y":3}`},
		{"shift", `{"lines":{"*":{"kind":{"part":{"@(2,sku)":"parts[]","#${who}":"by"}}}}}`, `{"parts":["y"],"by":"\"me\""}`},
		{"shift", `{"lines":{"*":{"sku|n":"[#2].&"}}}`, `[{"sku":"x","n":2},{"sku":"y","n":3}]`},
		{"shift", `{"none":"a"}`, `null`},
		{"shift", `{"id":"a[@(1,at)]"}`, "more than 10000000 values"},
		{"shift", `{"id":"&7"}`, "does not exist"},
		{"shift", `{"${who}":"a"}`, "a variable may stand only"},
		{"default", `{"id":2,"tag2":"${who} ${other}","lines[]":{"*":{"n":0,"unit":"kg"}}}`,
			`{"id":1.10,"tag1":"b","tag2":"\"me\" ${other}","lines":[{"sku":"x","n":2,"kind":"tool","unit":"kg"},`},
		{"remove", `{"tag*|at":"","lines":{"0":"","*":{"kind":""}}}`, `{"id":1.10,"lines":[{"sku":"y","n":3}]}`},
		{"sort", `{}`, `{"at":99999999999,"id":1.10,"lines":[{"kind":"tool","n":2,`},
		{"com.example.Custom", `{}`, "is not supported"},
		{"shift", `{"id":{"1.1":{"#yes":"a"},"*":{"#no":"a"}}}`, `{"a":"yes"}`},
		{"cardinality", `{"tag2":"MANY","lines":{"@":"ONE","sku":"MANY"}}`, `{"id":1.10,"tag1":"b","tag2":[],"lines":{"n":2,"kind":"tool","sku":["x"]}`},
		{"cardinality", `{"id":"TWO"}`, "must be ONE, MANY"},
		{"modify-overwrite-beta", `{"id":"=concat(@0,', ',${who})","tag*":["=toUpper",0]}`, `{"id":"1.1, \"me\"","tag1":"B","tag2":0,`},
		{"modify-overwrite-beta", `{"id":"=divideAndRound(2,20,3)","tag1":"=split('-','a--b-')","tag2":"=longSum(@(1,at),1)"}`,
			`{"id":6.67,"tag1":["a","","b"],"tag2":100000000000,`},
		{"modify-overwrite-beta", `{"id":"=size(@(1,lines))","tag1":"=leftPad(@0,3,'0')","tag2":"=sort(10,9)"}`, `{"id":2,"tag1":"00b","tag2":[9,10],`},
		{"modify-overwrite-beta", `{"at":"=toInteger"}`, "too large"},
		{"modify-overwrite-beta", `{"id":"=multiply(1,2)"}`, "one of JOLT's functions"},
		{"modify-default-beta", `{"id":0,"tag2":{"[1]":"@(2,lines[0].sku)"}}`, `{"id":1.10,"tag1":"b","tag2":[null,"x"],`},
		{"modify-define-beta", `{"+id":0,"tag2":0,"lines":{"*":{"no?":1,"u":1}}}`, `{"id":0,"tag1":"b","tag2":null,"lines":[{"sku":"x","n":2,"kind":"tool","u":1}`},
	} {
		var got []byte
		chain, err := jolt.Compile([]byte(`[{"operation":"`+c.operation+`", /* why */ "spec":`+c.spec+`}]`), true)
		if err == nil {
			got, err = chain.Apply([]byte(input), jolt.Variables{Values: map[string]any{"who": `"me"`}})
		}
		if err != nil && !strings.Contains(err.Error(), c.want) || err == nil && !strings.HasPrefix(string(got), c.want) {
			t.Errorf("%s %s: got %s, %v; want %s", c.operation, c.spec, got, err, c.want)
		}
	}
}
