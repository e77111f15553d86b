package sql

import "testing"

func TestKeyOrder(t *testing.T) {
	columns := []column{{name: "z", form: numberForm}, {name: "a", form: textForm}, {name: "z", form: numberForm}}
	for inOrder, want := range map[bool]string{false: `[{"a":null,"z":1.10}]`, true: `[{"z":1.10,"a":null}]`} {
		found := results{parts: []*part{{rows: []byte("[]")}}, inOrder: inOrder}
		if err := found.visit(0, columns, [][]byte{[]byte("1.10"), nil, []byte("1.10")}); err != nil || string(found.parts[0].rows) != want {
			t.Errorf("got %s, %v; want %s", found.parts[0].rows, err, want)
		}
	}
}
