package shimlock

// released is always true, because there are no shims on Windows.
func released(string) (bool, error) { return true, nil }
