package property

func memorySection() Section {
	return Section{
		Title: "Memory",
		Text:  "[Limits](../reference/limits.md) explains the memory budget and lists all limits. Give all nodes of a cluster the same memory.",
		Properties: []Property{
			{
				Key: "memory.limit", Type: Size, Min: "64MiB", Users: []string{Host},
				Help: "The memory that the node and its plugins may use; the budget for messages in flight is a sixteenth of it.",
				Note: "The default is the lowest of the cgroup's limit, the process's limits for data and address space, and the machine's memory.",
			},
			{
				Key: "memory.max.result.size", Type: Size, Min: "1KiB", Users: []string{Host},
				Help: "The largest result that a step such as decompress may make of one message; a larger result fails the message, without automatic retries.",
				Note: "The default is an eighth of `memory.limit`, at most 1GiB.",
			},
			{
				Key: "memory.max.result.parts", Type: Integer, Min: "1", Max: "2147483647", Users: []string{Host},
				Help: "The most parts that a step such as unarchive may make of one message; more parts fail the message, without automatic retries.",
				Note: "The default is one part for each KiB of `memory.limit`, at most 16777216.",
			},
		},
	}
}
