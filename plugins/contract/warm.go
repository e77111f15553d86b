package contract

import (
	"runtime"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
)

// Warm makes the tables by which protobuf reads and writes each message of this contract. Protobuf itself makes them at the first use of a
// message, 50 us and more for each, and many are used first when a node takes over. It takes some milliseconds, and yields between
// messages. It may be called from any goroutine, and again.
//
// It uses only the public API of protobuf. Without it the first file after a takeover came 3 to 40 % later (BenchmarkTakeoverToOutput).
func Warm() {
	var types []protoreflect.MessageType
	protoregistry.GlobalTypes.RangeMessages(func(t protoreflect.MessageType) bool {
		if strings.HasPrefix(string(t.Descriptor().FullName()), "understudy.") {
			types = append(types, t)
		}
		return true
	})
	for _, t := range types {
		message := t.Zero().Interface()
		if _, generated := message.(interface{ SizeVT() int }); generated {
			continue // its code needs no tables
		}
		proto.Size(message)
		runtime.Gosched()
	}
}
