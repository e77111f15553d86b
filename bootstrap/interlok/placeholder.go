package interlok

func javaRegexp(text string) (string, error) { return text, nil }
