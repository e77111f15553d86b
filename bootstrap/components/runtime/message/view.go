package message

// Metadata returns a copy of the first part's metadata as text.
func (b *Batch) Metadata() map[string]string {
	out := map[string]string{}
	if len(b.messages) > 0 {
		// The walk cannot fail, because the callback returns no error.
		_ = b.messages[0].MetaWalk(func(key, value string) error {
			out[key] = value
			return nil
		})
	}
	return out
}

// Contents returns the content of each part, which must not be changed.
func (b *Batch) Contents() ([][]byte, error) {
	out := make([][]byte, len(b.messages))
	for i, part := range b.messages {
		content, err := part.AsBytes()
		if err != nil {
			return nil, err
		}
		out[i] = content
	}
	return out, nil
}

// RemoveMeta removes a metadata value from every part.
func (b *Batch) RemoveMeta(key string) {
	b.unshare()
	for _, part := range b.messages {
		part.MetaDelete(key)
	}
}
