package javascript

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"runtime/metrics"
	"sync"
	"time"

	"github.com/dop251/goja"
)

// watchInterval is how often the heap is measured. Most scripts end before the first measurement.
const watchInterval = 10 * time.Millisecond

var errMemory = errors.New("exceeded its max-memory")

// watch interrupts the script when it exceeds a limit or ctx ends. The returned function stops watching.
//
// The interpreter does not count its memory, so the growth of the whole heap stands in for it. Time is counted in ticks, which are
// dropped while the node stalls, so that a stall does not fail a message.
func (s *service) watch(ctx context.Context, vm *goja.Runtime) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var watching sync.WaitGroup
	watching.Go(func() {
		ticker := time.NewTicker(watchInterval)
		defer ticker.Stop()
		limit := int64(-1)
		for left := s.timeout; ; {
			select {
			case <-ctx.Done():
				vm.Interrupt(context.Cause(ctx))
				return
			case <-ticker.C:
			}
			if left -= watchInterval; left <= 0 {
				vm.Interrupt(fmt.Errorf("exceeded its timeout of %v", s.timeout))
				return
			}
			if limit < 0 {
				limit = heapSize() + s.maxMemory
			}
			if heapSize() <= limit {
				continue
			}
			if runtime.GC(); heapSize() > limit {
				vm.Interrupt(fmt.Errorf("%w of %d bytes", errMemory, s.maxMemory))
				return
			}
		}
	})
	return func() { cancel(); watching.Wait() }
}

func heapSize() int64 {
	sample := []metrics.Sample{{Name: "/memory/classes/heap/objects:bytes"}}
	metrics.Read(sample)
	return int64(sample[0].Value.Uint64())
}

// boundJSON makes JSON.parse refuse deep nesting. Its recursion has no limit, and an overflow of the Go stack would end the node.
func boundJSON(vm *goja.Runtime) error {
	object := vm.Get("JSON").ToObject(vm)
	parse, is := object.Get("parse").Export().(func(goja.FunctionCall) goja.Value)
	if !is {
		return errors.New("JSON.parse is not a built-in function")
	}
	return object.Set("parse", func(call goja.FunctionCall) goja.Value {
		text := call.Argument(0).ToString()
		if nestedTooDeep(text.String()) {
			panic(vm.NewTypeError("JSON.parse: the text is nested more than %d deep", maxCallDepth)) // goja throws it in the script
		}
		return parse(goja.FunctionCall{This: call.This, Arguments: []goja.Value{text, call.Argument(1)}})
	})
}

func nestedTooDeep(json string) bool {
	depth, quoted := 0, false
	for i := 0; i < len(json) && depth <= maxCallDepth; i++ {
		switch c := json[i]; {
		case c == '"':
			quoted = !quoted
		case c == '\\':
			i++
		case quoted:
		case c == '[' || c == '{':
			depth++
		case c == ']' || c == '}':
			depth--
		}
	}
	return depth > maxCallDepth
}

// restrictions bounds the built-in functions that allocate any amount in one call, during which a script cannot be interrupted.
const restrictions = `(function (limit) {
	function bound(owner, name, size) {
		var original = owner[name];
		Object.defineProperty(owner, name, {value: function (first) {
			if (size(this, first) > limit) throw new RangeError(name + ": the result would exceed max-memory");
			return original.apply(this, arguments);
		}});
	}
	function items(array) { return array.length * 16; }
	bound(String.prototype, "repeat", function (text, count) { return String(text).length * count; });
	["padStart", "padEnd"].forEach(function (name) { bound(String.prototype, name, function (_, length) { return length; }); });
	["fill", "join", "map", "slice", "concat", "sort"].forEach(function (name) { bound(Array.prototype, name, items); });
	bound(Array, "from", function (_, source) { return items(source); });
	["ArrayBuffer", "DataView", "Int8Array", "Uint8Array", "Uint8ClampedArray", "Int16Array", "Uint16Array", "Int32Array", "Uint32Array",
		"Float32Array", "Float64Array", "BigInt64Array", "BigUint64Array"].forEach(function (name) { delete globalThis[name]; });
})(%d)`
