package builtins

import (
	"encoding/json"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/redpanda-data/benthos/v4/public/bloblang"
)

// inBenthosFile gives methods the names under which package exact, which other tests link, keeps the results of Benthos.
var inBenthosFile = strings.NewReplacer(".number(", ".benthos_number(", ".sum(", ".benthos_sum(", ".max(", ".benthos_max(", ".min(", ".benthos_min(")

// benthosMethods is copied before init replaces any method.
var benthosMethods = bloblang.NewEnvironment()

// In a Benthos file, and without long integers, the replaced methods return the same values and types as the originals, and fail for the same input.
func TestMethodsAgreeWithBenthos(t *testing.T) {
	numbers := []any{int64(1), 1.0, json.Number("1"), json.Number("1.0"), json.Number("-2.5"), 0.1, uint64(7), 3, json.Number("1e300"), 0.0}
	texts := []any{"1", "a", []byte("a"), "", " 2", "1e3", "0.1234567890123456789", "1000000000000000000"}
	all := append(append([]any{nil, true, []any{}, map[string]any{}}, numbers...), texts...)
	targets := append([]any{[]any{time.Unix(0, 0), time.Unix(0, 0)}}, all...)
	random := rand.New(rand.NewPCG(31, 2))
	for i := range 300 {
		pool, array := [][]any{numbers, texts, all}[i%3], []any{}
		for range random.IntN(1 + i/10) {
			array = append(array, pool[random.IntN(len(pool))])
		}
		targets = append(targets, array)
	}
	for _, call := range []string{
		"number()", "number(5)", "index(0).number(default: 5)", "sum()", "max()", "min()", "unique()", "unique(v -> v.string() + $x)",
		"unique(emit: this.type())", "sort()", "sort(p -> p.left > p.right)", "sort(this.left)", "sort_by(v -> v)", "sort_by(this.type() + $x)",
	} {
		mapping := "let x = \"x\"\nroot = [this." + call + "]"
		original, replaced := must(benthosMethods.Parse(mapping)), must(bloblang.Parse(inBenthosFile.Replace(mapping)))
		for _, target := range targets {
			want, wantErr := original.Query(target)
			if got, err := replaced.Query(target); (err == nil) != (wantErr == nil) || !reflect.DeepEqual(got, want) {
				t.Errorf("%s of %#v: %#v, %v; want %#v, %v", call, target, got, err, want, wantErr)
				break
			}
		}
	}
}
