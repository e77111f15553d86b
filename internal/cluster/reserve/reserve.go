// Package reserve has the rule by which a limit that all workflows share keeps room for those that use little of it. It is pure.
//
// Up to the limit, every workflow may take what it needs. Beyond the limit there is a reserve of an eighth of it. A workflow may draw on
// the reserve only as long as all that it holds is at most a quarter of what the others have left of the reserve. Therefore:
//
//   - The total never exceeds the limit and its reserve, however many workflows there are.
//   - A workflow that holds more than a Share gets nothing from the reserve, so it cannot exceed the limit on its own.
//   - Each workflow leaves three quarters of what it has found to the next. Shares shrink as more workflows need them, and need no
//     count of the workflows.
package reserve

// Memo is the id of an entry in the mirror. While its payload is not empty, a mirror of limited size keeps a reserve.
const Memo = "understudy//memory/mirror/reserve"

// The reserve is 1/ofLimit of the limit, and one workflow may hold 1/ofReserve of what is left of the reserve.
const ofLimit, ofReserve = 8, 4

// Size returns the size of the reserve of a limit.
func Size(limit int64) int64 { return divideUp(limit, ofLimit) }

// Share returns the most that a workflow may hold if it is to draw on the reserve of a limit.
func Share(limit int64) int64 { return divideUp(Size(limit), ofReserve) }

// Within returns a limit that fits into a capacity together with its reserve.
func Within(capacity int64) int64 { return capacity - divideUp(capacity, ofLimit+1) }

// Admits reports whether a workflow may take an amount from the reserve of a limit. taken is how much of the reserve is in use. held is
// what the workflow has already, in the reserve or below the limit.
func Admits(limit, taken, held, amount int64) bool {
	size := Size(limit)
	takenByOthers := max(taken-held, 0)
	return taken+amount <= size && held+amount <= divideUp(size-takenByOthers, ofReserve)
}

func divideUp(a, b int64) int64 {
	if a <= 0 {
		return 0
	}
	return (a-1)/b + 1
}
