package sql

import (
	"fmt"
	"testing"
)

func TestAnalyseMySQL(t *testing.T) {
	for _, test := range []struct{ text, table, targets, twice string }{
		{"insert into t values (?, now(), ?)", "t", "[{ 1} { 3}]", "insert into t values (?, now(), ?), (?, now(), ?)"},
		{"INSERT s.`a b`(`A`, b, c) VALUE('\\',?', f(?, 1), ?) /* ? */", "s.`a b`", "[{ 0} {c 0}]", "INSERT s.`a b`(`A`, b, c) VALUE('\\',?', f(?, 1), ?), ('\\',?', f(?, 1), ?) /* ? */"},
		{"insert into t (a) values (?) on duplicate key update b = ?", "t", "[{a 0} {b 0}]", ""},
		{"insert into t (a) values (?), (?)", "t", "[{a 0} { 0}]", ""},
		{"insert into t (a, b) values (?, (select max(b) from u where a = ?))", "t", "[{a 0} { 0}]", ""},
		{"insert into t (a, b) values (?, last_insert_id())", "t", "[{a 0}]", ""},
		{"update t set a = ?, b = ? * 2, c = c + ? where id=?", "t", "[{a 0} { 0} { 0} {id 0}]", ""},
		{"update t join u using (id) set a = ?", "", "[{ 0}]", ""},
		{"insert into t values (?", "t", "[{ 0}]", ""},
		{"call p(?) # ?", "", "[{ 0}]", ""},
	} {
		s := analyseMySQL(test.text)
		twice := ""
		if s.batchSize(false, false) > 1 {
			twice = s.batch(2, false)
		}
		if targets := fmt.Sprint(s.targets); s.table != test.table || targets != test.targets || twice != test.twice {
			t.Errorf("%s: table %q, targets %s, batch %q", test.text, s.table, targets, twice)
		}
	}
}

func FuzzAnalyseMySQL(f *testing.F) {
	f.Add("insert into t (a, `b`) values (?, f('?', ?)) on duplicate key update a = ? -- ?")
	f.Fuzz(func(t *testing.T, text string) {
		cluesOf(maskMySQL(text)) // must not panic
		if s := analyseMySQL(text); s.rowEnd > 0 && len(s.batch(2, false)) <= len(text) {
			t.Error("the batch is not longer than the statement")
		}
	})
}

func TestCluesOfPlaceholders(t *testing.T) {
	const none = "{[]  { 0} 0}"
	for text, want := range map[string]string{
		"call s.p(1, 'a,b', ?, ? * 2)":                                  "{[] s.p { 3} 0} " + none,
		"insert into t (a, `b`) values (1, ?), (ifnull(?, 0) + 1, 2)":   "{[t]  {b 0} 0} {[t]  {a 0} 1}",
		"insert ignore t select f(x, y), ? as n from u where d >= ?":    "{[t]  { 2} 0} {[t u]  {d 0} 2}",
		"insert into t select u.*, ? from u order by a, ?":              none + " " + none,
		"update t x set x.a = a - ?, b = ? div 2 where c in (1, ?)":     "{[t]  {a 0} 1} " + none + " {[t]  {c 0} 2}",
		"select a, b = ? from t where d between ? and ? limit ?":        "{[t]  {b 0} 2} {[t]  {d 0} 2} {[t]  {d 0} 2} " + none,
		"update t set d = d + interval ? day, n = if(a = ?, 1, 2)":      none + " {[t]  {a 0} 2}",
		"begin not atomic delete from u; insert into t values (?); end": "{[t]  { 1} 0}",
	} {
		if got := fmt.Sprint(cluesOf(maskMySQL(text))); got != "["+want+"]" {
			t.Errorf("%s: %s, want %s", text, got, want)
		}
	}
}
