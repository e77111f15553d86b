//go:build !unix

package durable

// giveTo does nothing on platforms without Unix file ownership.
func giveTo(string, string) error { return nil }
