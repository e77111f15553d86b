package interlok

import (
	"fmt"
	"testing"
)

func TestStatementsGetParameters(t *testing.T) {
	for statement, want := range map[string]string{
		`select '?' from t where a = '%message{a}' and b = ?`: `select '?' from t where a = $1 and b = $2 [@a.not_null() @b]`,
		`select * from %message{table} where b = ?`:           "gap",
		`select * from t where a like '%message{a}%' or ?`:    "gap",
		`select 1`:              "gap",
		`{call f(?)}`:           "gap",
		`select %message{a}, ?`: "gap",
	} {
		root, err := parseXML("t.xml", []byte(`<jdbc-raw-data-capture-service>
			<connection class="jdbc-connection"><connect-url>jdbc:postgresql://db/shop</connect-url></connection>
			<jdbc-string-statement-parameter><query-type>metadata</query-type><query-string>b</query-string></jdbc-string-statement-parameter>
			<statement>`+statement+`</statement></jdbc-raw-data-capture-service>`))
		if err != nil {
			t.Fatal(err)
		}
		config := sqlStatement(&scope{}, root, root.child("statement"))
		got := "gap"
		if len(root.child("statement").findings) == 0 {
			got = fmt.Sprintf("%v %v", config.values[1], config.values[2])
		}
		if got != want {
			t.Errorf("%s: got %s, want %s", statement, got, want)
		}
	}
}
