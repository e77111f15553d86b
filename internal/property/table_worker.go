package property

func workerSection() Section {
	return Section{
		Title: "Workers",
		Text:  "A worker runs only the workflows with `nodes: all`. It has no election and no mirror.",
		Properties: []Property{
			{
				Key: "worker.join", Type: Text, Users: []string{Host},
				Help: "Makes the node a worker of the cluster that has these management URLs, separated by commas.",
				Note: "Any one of these nodes suffices.",
			},
			{
				Key: "worker.token.file", Type: Path, Users: []string{Host},
				Help: "A file with one line NAME TOKEN worker, which is also in the `management.token.file` of those nodes.",
			},
			{
				Key: "worker.ca.file", Type: Path, Users: []string{Host},
				Help: "PEM file with the authorities of their `management.tls.cert`, in place of the system's.",
			},
		},
	}
}
