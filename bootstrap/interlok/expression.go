package interlok

// expression returns Bloblang for a text in which Interlok resolves %message{}. Findings go to at.
func expression(_ *scope, _ *element, text string) string { return quote(text) }

// interpolation is expression for a field with ${! } interpolations.
func interpolation(_ *scope, _ *element, text string) string { return literal(text) }

// metadataFilter returns Bloblang for the object of the metadata that pass the filter e.
func metadataFilter(_ *scope, _ *element) string { return "@" }
