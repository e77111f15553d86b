package property

func workerSection() Section {
	return Section{
		Title: "Workers",
		Text:  "A [worker node](../operate/scaling.md) runs only the workflows with `nodes: all`. It has no election and no mirror.",
		Properties: []Property{
			{
				Key: "worker.join", Type: Text, Users: []string{Host},
				Help: "Makes the node a worker of the cluster that has these management URLs, separated by commas.",
				Note: "The worker needs to reach only one of these URLs.",
			},
			{
				Key: "worker.token.file", Type: Path, Users: []string{Host},
				Help: "A file with one line NAME TOKEN worker, which is also in the `management.token.file` of the nodes in `worker.join`.",
			},
			{
				Key: "worker.ca.file", Type: Path, Users: []string{Host},
				Help: "PEM file with the authorities that sign the `management.tls.cert` of the nodes in `worker.join`, in place of the system's.",
			},
		},
	}
}
