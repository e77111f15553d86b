package interlok

// transportServices has the services that call a producer or use HTTP.
func transportServices() map[string]service {
	return map[string]service{}
}

// produceSteps returns steps that give the message to a producer, and pass it on.
func produceSteps(_ *scope, producer, _ *element) []step {
	producer.unsupported("this producer is not supported")
	return nil
}
