package exact

import (
	"encoding/json"
	"fmt"
	"math"
	"math/big"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/redpanda-data/benthos/v4/public/bloblang"
)

// randomNumber prefers the edges of type small.
func randomNumber(r *rand.Rand) any {
	whole := r.Int64N(int64(math.Pow10(1+r.IntN(1+r.IntN(18))))) * int64(1-2*r.IntN(2))
	switch text := fmt.Sprintf("%d.%0*d", whole, r.IntN(8), r.IntN(1000)); r.IntN(8) {
	case 0:
		edges := []any{
			int64(0), int64(math.MinInt64), int64(smallLimit - 1), int64(-smallLimit), 0.5, -2.5, 1e-4, 9.9e-5, 999999.5, 1e6, 0.1, 1e300, math.NaN(),
			math.Inf(1), math.Copysign(0, -1), json.Number("-0.0"), json.Number("1e2"), json.Number("."), json.Number("1.2.3"), json.Number("0.000000000000001"),
			int64(1024), int64(1 << 40), int64(3), "7", nil,
		}
		return edges[r.IntN(len(edges))]
	case 1, 2:
		return whole
	case 3:
		return float64(whole) / math.Pow10(r.IntN(10))
	case 4:
		return json.Number(fmt.Sprint(whole))
	default:
		return json.Number(text)
	}
}

func programOf(words string) (p program) {
	for word := range strings.FieldsSeq(words) {
		p = append(p, findOperator(word))
	}
	return p
}

func TestSmallOperatorsAgreeWithFractions(t *testing.T) {
	const cases = 50_000
	r, taken := rand.New(rand.NewPCG(1, 2)), 0
	for range cases {
		inner, outer := operators[r.IntN(6)].name, operators[r.IntN(len(operators))].name
		words := []string{"push push " + outer, "push push " + inner + " push " + outer, "push push push " + inner + " " + outer}[r.IntN(3)]
		var operands []any
		for range strings.Count(words, push) {
			operands = append(operands, operand{value: randomNumber(r)})
		}
		got := programOf(words).runSmall(operands)
		if got == nil {
			continue
		}
		taken++
		if want, err := programOf(words).run(operands, (*operator).byTypes); err != nil || got != want.plain() {
			t.Fatalf("%s of %v: got %#v, want %#v, %v", words, operands, got, want.plain(), err)
		}
	}
	if taken < cases/3 {
		t.Errorf("only %d calculations were small", taken)
	}
}

func TestSmallMethodsAgreeWithFractions(t *testing.T) {
	r := rand.New(rand.NewPCG(3, 4))
	for name, apply := range map[string]func(*big.Rat) *big.Rat{
		"abs": abs, "floor": floor, "ceil": ceil, "round": round, "number": func(n *big.Rat) *big.Rat { return n },
	} {
		for range 5000 {
			value, read := randomNumber(r), fractionOf
			if name == "number" {
				value, read = []any{value, fmt.Sprint(value)}[r.IntN(2)], readNumber
			}
			var want any
			if n, err := read(value); err == nil {
				want = valueOf(apply(n))
			}
			if got, _ := revisions[name].exact(value, nil); !reflect.DeepEqual(got, want) {
				t.Fatalf("%#v.%s(): got %#v, want %#v", value, name, got, want)
			}
		}
	}
}

// With big.Rat, the calculation has more than a hundred allocations.
func TestPricesNeedFewAllocations(t *testing.T) {
	row := map[string]any{"price": json.Number("19.99"), "quantity": json.Number("3")}
	count := func(mapping string) float64 {
		parsed, err := Parse(mapping)
		if err != nil {
			t.Fatal(err)
		}
		return testing.AllocsPerRun(100, func() { _, err = parsed.Query(row) })
	}
	if got := count("root = (this.price * this.quantity * 119).round() / 100") - count("root = this.price"); got > 25 {
		t.Errorf("%v allocations", got)
	}
}

// A number in a mapping is an operand without a call.
func TestLiteralOperandsAreLikeOthers(t *testing.T) {
	outcomes := func(mapping string) (all []string) {
		parsed, err := bloblang.Parse(mapping)
		if err != nil {
			t.Fatal(err)
		}
		for _, value := range []any{json.Number("19.99"), json.Number("12345678901234567890.5"), int64(0), "7", "x", nil, []any{}} {
			result, err := parsed.Query(map[string]any{"a": value})
			all = append(all, fmt.Sprintf("%#v, %v", result, err))
		}
		return all
	}
	for _, d := range []Dialect{Own, Benthos} {
		for _, o := range operators {
			for _, literal := range []string{"0", "119", "0.1", "9007199254740993"} {
				for _, elements := range []string{"this.a.understudy_operand(), %s", "%s, this.a.understudy_operand()"} {
					mapping := fmt.Sprintf(`root = [%s].%s%s("push push %s")`, elements, d, resultMethod, o.name)
					bare, called := fmt.Sprintf(mapping, operandText(literal)), fmt.Sprintf(mapping, "("+literal+").understudy_operand()")
					if got, want := outcomes(bare), outcomes(called); !slices.Equal(got, want) {
						t.Errorf("%s:\ngot  %q\nwant %q", bare, got, want)
					}
				}
			}
		}
	}
}
