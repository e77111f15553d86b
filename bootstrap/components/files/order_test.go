package files

import (
	"cmp"
	"testing"
)

func TestNumbersInNamesSortByValue(t *testing.T) {
	sorted := []string{
		"2/b", "10/a", "a", "a-1", "a0", "a00", "a01", "a1", "a1.2", "a1.10", "a2", "a2b", "aa", "prices-9.csv", "prices-10.csv",
		"prices-99999999999999999999.csv", "prices-100000000000000000000.csv", "prices.csv",
	}
	up, down := ConsumerConfig{NumbersByValue: true}, ConsumerConfig{NumbersByValue: true, Descending: true, Order: OrderTime}
	for i, a := range sorted {
		for k, b := range sorted {
			if want := cmp.Compare(i, k); up.compare(Entry{Name: a}, Entry{Name: b}) != want || down.compare(Entry{Name: a}, Entry{Name: b}) != -want {
				t.Errorf("%s and %s are in the wrong order", a, b)
			}
		}
	}
	if (&ConsumerConfig{}).compare(Entry{Name: "prices-10.csv"}, Entry{Name: "prices-9.csv"}) >= 0 {
		t.Error("the order of earlier levels has changed")
	}
}
