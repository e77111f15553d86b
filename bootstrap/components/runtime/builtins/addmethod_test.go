package builtins_test

import (
	"testing"

	"github.com/redpanda-data/benthos/v4/public/bloblang"

	"github.com/understudy-ha/understudy/bootstrap/components/runtime/builtins"
)

func TestAUsersEarlierMethodAndFunctionStay(t *testing.T) {
	method := func(result string) bloblang.MethodConstructorV2 {
		return func(*bloblang.ParsedParams) (bloblang.Method, error) {
			return func(any) (any, error) { return result, nil }, nil
		}
	}
	function := func(result string) bloblang.FunctionConstructorV2 {
		return func(*bloblang.ParsedParams) (bloblang.Function, error) {
			return func() (any, error) { return result, nil }, nil
		}
	}
	bloblang.MustRegisterMethodV2("taken", bloblang.NewPluginSpec(), method("user"))
	bloblang.MustRegisterFunctionV2("taken", bloblang.NewPluginSpec(), function("user"))
	for _, name := range []string{"taken", "free"} {
		builtins.AddMethod(name, bloblang.NewPluginSpec(), method("built-in"))
		builtins.AddFunction(name, bloblang.NewPluginSpec(), function("built-in"))
	}
	mapping, err := bloblang.Parse(`root = [this.taken(), taken(), this.free(), free()].join(" ")`)
	if err != nil {
		t.Fatal(err)
	}
	if got, err := mapping.Query(1); got != "user user built-in built-in" {
		t.Errorf("got %v, %v", got, err)
	}
}
