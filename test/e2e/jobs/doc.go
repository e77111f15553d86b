// Package jobs measures the processor time of services, an agent and commands on one node, beside the usual tool for each job.
// make figures-jobs runs it.
package jobs
