package interlok

// service translates one of Interlok's services into steps.
type service func(s *scope, e *element) []step

// serviceTable has an entry for each service.
func serviceTable() map[string]service {
	return transportServices()
}

// services translates the service e, which may be a list or absent.
func services(s *scope, e *element) []step {
	translate, found := choose(e, "service", serviceTable())
	if !found {
		return nil
	}
	return translate(s, e)
}

// workflowServices translates a workflow's service-collection. A message that must not reach the producer is removed by these steps.
func workflowServices(s *scope, e *element) []step { return services(s, e) }

// handlerServices translates the services of an error handler.
func handlerServices(s *scope, e *element) []step { return services(s, e) }
