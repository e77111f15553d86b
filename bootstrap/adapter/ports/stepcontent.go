package ports

// The limits of a Content.
const (
	maxContentBytes = 256 << 10
	maxContentParts = 1000
)

// ContentKind is the relation of a Content to its step. The values are stored.
type ContentKind string

// The kinds of content.
const (
	ContentInput  ContentKind = "input"
	ContentOutput ContentKind = "output"
	ContentReply  ContentKind = "reply"
)

// Content is the beginning of a message at a step, or of a receiver's reply.
type Content struct {
	Kind ContentKind
	// Status is that of a reply.
	Status string
	// Parts are the first of Total parts.
	Parts []ContentPart
	Total int
	size  int
}

// ContentPart is one part of a Content. Truncated is set if the end of Text is missing.
type ContentPart struct {
	Name      PartName
	Text      string
	Truncated bool
}

// IsFull reports whether no more parts may be added.
func (c *Content) IsFull() bool { return c.size >= maxContentBytes || len(c.Parts) >= maxContentParts }

// Add copies as much of a part as fits. truncated is set if data is incomplete already.
func (c *Content) Add(name PartName, data []byte, truncated bool) {
	n := min(len(data), maxContentBytes-c.size)
	c.Parts = append(c.Parts, ContentPart{Name: name, Text: string(data[:n]), Truncated: truncated || n < len(data)})
	c.size += n
}
