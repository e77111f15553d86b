package message

import "github.com/understudy-ha/understudy/bootstrap/adapter"

var _ adapter.Sized = (*Batch)(nil)

// Size returns about how many bytes of content the parts have. It does not serialize structured content.
func (b *Batch) Size() (size int64) {
	for _, part := range b.messages {
		if part.HasBytes() {
			content, _ := part.AsBytes() // it has no errors
			size += int64(len(content))
		} else if part.HasStructured() {
			value, _ := part.AsStructured() // it is parsed already
			size += SizeOf(value)
		}
	}
	return size
}

// SizeOf returns about how many bytes a structured value has as JSON.
func SizeOf(value any) (size int64) {
	switch value := value.(type) {
	case string:
		return int64(len(value)) + 2
	case []byte:
		return int64(len(value)) + 2
	case []any:
		for _, element := range value {
			size += SizeOf(element) + 1
		}
		return size + 2
	case map[string]any:
		for key, element := range value {
			size += int64(len(key)) + SizeOf(element) + 4
		}
		return size + 2
	}
	return 4
}
