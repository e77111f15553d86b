package message

// ExternalError marks a failure that lies outside of the message, so that a repeat can help. It is for components that can be nested in
// others: the engine cannot see from a failure of a branch whether its mapping or its server has failed.
type ExternalError struct{ Err error }

// Error is that of Err.
func (e *ExternalError) Error() string { return e.Err.Error() }

// Unwrap gives Err.
func (e *ExternalError) Unwrap() error { return e.Err }
