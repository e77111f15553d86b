package compatibility

// Legacy has a field for each behaviour of an earlier release that no option expresses. Its zero value is the newest level. The table in
// behaviours.go determines which levels have a field set. Code outside this package tests these fields, and never compares levels.
type Legacy struct {
	// Messages.

	// FormerKeys lets a cluster that was upgraded from 0.3.0 or earlier keep the keys of that release, and makes producers look for them.
	FormerKeys bool
	// NumberedSteps gives nested steps their positions as paths, instead of their names.
	NumberedSteps bool
	// ForgetsIDsAtLimit lets a workflow with remember lose its oldest ids at cachesync.dedupe.count, instead of waiting.
	ForgetsIDsAtLimit bool
	// NoReserves lets one workflow use up the failed-message store, the mirror and the memory budget, and displace the ids of message-id.
	NoReserves bool
	// LateAgentFails fails a message whose agent with profiler.LateFail is late or down, instead of letting it wait.
	LateAgentFails bool
	// DifferingSettingsAreHealthy makes a standby with other settings or agents than the master only a notice.
	DifferingSettingsAreHealthy bool
	// UnelectedQuorumStarts lets a node with failover.members start without an election.
	UnelectedQuorumStarts bool
	// LostMirrorIsHealthy reports a lost mirror only in the log, the status and the report of the takeover.
	LostMirrorIsHealthy bool
	// EmptyBodyEndsList lets http_poll take a response without a body for an empty last page, whatever its status.
	EmptyBodyEndsList bool
	// UnmarkedEqualRequests does not compare a request without an id with the recent ones.
	UnmarkedEqualRequests bool
	// FailedCheckIsFalse logs a check of a switch that fails, and continues with the next case.
	FailedCheckIsFalse bool
	// TracesNeedAgent withholds the trace context from receivers unless an agent exports spans.
	TracesNeedAgent bool
	// ErrorsByStep lets a part that a processor has failed continue to the end of its step.
	ErrorsByStep bool
	// InputResourcesPassErrors lets a part that has failed in an input resource continue through the other processors of that resource.
	InputResourcesPassErrors bool
	// NoReadAhead receives messages in groups only if the producer takes them in groups, and never runs a lookup ahead.
	NoReadAhead bool
	// RewritesAccepted does not record the parts that a receiver has accepted, so a later attempt writes them again, marked.
	RewritesAccepted bool
	// KeysIgnoreMetadata derives the key of a part from its content alone, and numbers the parts with equal content.
	KeysIgnoreMetadata bool
	// RetriesAtFailedStep continues failed parts and interrupted messages at their step, instead of retrying them from their originals.
	RetriesAtFailedStep bool
	// MarkOverwritesStatus lets the sql consumer mark a row that was sent, even if its receiver or its owner has set another status.
	MarkOverwritesStatus bool
	// UnbuiltStopsAll refuses a start, a reload or a deployment if the machine cannot build an unchanged workflow.
	UnbuiltStopsAll bool
	// TrustsPolledAPIs takes every last page of http_poll for the end of the list, and sends no requests that look below the position.
	TrustsPolledAPIs bool
	// AcceptsHTMLPages counts a message as delivered if a receiver that used to answer JSON answers it with an HTML page.
	AcceptsHTMLPages bool
	// OwnSQLPools gives each sql component its own connections, instead of one pool for equal connection settings.
	OwnSQLPools bool
	// KeepsFailedChanges makes a newer value of the setting changes wait behind any failed change of its key.
	KeepsFailedChanges bool
	// RetriesOutdated retries a failed row or polled item without a confirmation, although a newer version of it was delivered.
	RetriesOutdated bool
	// StartsOverAfterWrite freezes only split messages, sends an edit without a choice, and names parts by their places after now().
	StartsOverAfterWrite bool
	// UnrepeatableOnlyWarns accepts a step whose writes a second attempt cannot continue.
	UnrepeatableOnlyWarns bool
	// HandoverStopsAllAtOnce pauses sound workflows too while a handover waits for a slow one.
	HandoverStopsAllAtOnce bool
	// RetriesMultiply lets both a workflow and its HTTP clients repeat a request.
	RetriesMultiply bool
	// InexactValues gives mappings the results of Benthos: binary floats, and lengths in bytes.
	InexactValues bool
	// GuessesFromValues lets the values of two texts decide whether + and < work, and takes text and a number as unequal.
	GuessesFromValues bool
	// DatesOverflow gives the methods for dates the results of Benthos, for which 31 January plus one month is in March.
	DatesOverflow bool
	// WritesAnyDate lets ts_format write a pattern such as yyyy-MM-dd as it is, and takes milliseconds for a date beyond the year 9999.
	WritesAnyDate bool
	// RoundsUnnoticed lets a script, or a calculation of jq or jmespath, round a long number.
	RoundsUnnoticed bool
	// LocalTimesEndInZ labels a column without a zone as UTC although sql has times: local.
	LocalTimesEndInZ bool
	// DeliversSubtotals takes only a labelled last row of a CSV file or a workbook for a total.
	DeliversSubtotals bool
	// CellsKeepBinaryDigits reads a fraction in a workbook with up to 17 significant digits.
	CellsKeepBinaryDigits bool
	// WritesWindowsCharacters writes a Windows code page in place of the ASCII or ISO 8859 that it extends.
	WritesWindowsCharacters bool
	// CalculateTruncates makes calculate() discard the remainder of a division of integers.
	CalculateTruncates bool
	// LastRepeatedKeyWins accepts a JSON object with two different values for one key.
	LastRepeatedKeyWins bool
	// MutationSortsKeys encodes the content again after a mutation that sets only metadata.
	MutationSortsKeys bool
	// UncheckedOrigins omits the checks that a mapping gets for input from XML or CSV.
	UncheckedOrigins bool
	// MissingColumnsAreNull applies those for CSV only to a mapping that is a step of the workflow, and not to checks and other expressions.
	MissingColumnsAreNull bool
	// LenientSchemas loads any address that a JSON Schema refers to, and validates with the library of Benthos unless the schema needs a later draft.
	LenientSchemas bool
	// CollectsByFirstRecord separates collected records only by their folder. The first record gives the file's name, header and footer.
	CollectsByFirstRecord bool
	// PrivateValuesInErrors hides only credentials in the error of a part, and not the other values of private files.
	PrivateValuesInErrors bool
	// NullInAddresses writes a missing value as "null" into a URL, a subject or the like, with a warning.
	NullInAddresses bool
	// StoresFailedQueries keeps a failed GET for an operator, although it has written nothing and its sender has got the error.
	StoresFailedQueries bool
	// UnprobedWebsockets opens no additional connections to detect a frozen websocket server.
	UnprobedWebsockets bool

	// Checks of a configuration.

	// UnevaluatedOnlyWarns accepts ${! } in an option of a built-in service that does not evaluate it.
	UnevaluatedOnlyWarns bool
	// QuotedVariablesOnlyWarn accepts a variable whose file has its value in quotes.
	QuotedVariablesOnlyWarn bool
	// RisksOnlyWarn accepts components that can lose or duplicate messages unnoticed, without the setting accept.
	RisksOnlyWarn bool
	// RivalsOnlyWarn accepts two consumers of the same rows, group, durable or subscription.
	RivalsOnlyWarn bool
	// MismatchesOnlyWarn accepts neighbouring steps of which one destroys what the other needs, such as records before pgp_decrypt.
	MismatchesOnlyWarn bool
	// UnsentRepliesOnlyWarn accepts a reply in a workflow whose consumer cannot send it.
	UnsentRepliesOnlyWarn bool
	// NoIgnoredKeyWarning takes the name http_server as the choice to ignore the Idempotency-Key, and does not warn of it.
	NoIgnoredKeyWarning bool
	// NoEndlessPagingWarning does not warn that the input http_client starts again after the last page.
	NoEndlessPagingWarning bool
	// NoStdinWarning does not warn that the input stdin can lose what is in transit.
	NoStdinWarning bool
	// NoSubprocessWarning does the same for the inputs subprocess and dynamic, and for the WebSocket endpoint of an HTTP consumer.
	NoSubprocessWarning bool
	// NoSkippedStepWarnings does not warn of a while after a split, a try inside a handler, or a handler inside a try.
	NoSkippedStepWarnings bool
	// NoSplitLookupWarning does not warn of a lookup that misses the rows of earlier parts of its message.
	NoSplitLookupWarning bool
	// MissingNetworkOnlyWarns lets -configcheck succeed on a machine that has no network for the election.
	MissingNetworkOnlyWarns bool
	// TestsRunLive lets bootstrap test run services with effects without --live.
	TestsRunLive bool

	// Starts and restarts.

	// SlowRestarts lets a workflow without the setting restart wait up to a minute between restarts.
	SlowRestarts bool
	// StartsInOrder starts the workflows in the order of the file if an agent watches them.
	StartsInOrder bool
	// FailedStartExits stops a node without an election if a workflow cannot start.
	FailedStartExits bool
	// NotifiesHandovers sends the event takeover also after a clean handover that an operator has asked for.
	NotifiesHandovers bool
	// ReadyNeedsAllWorkflows fails the probes until the node has opened all its workflows and on-errors.
	ReadyNeedsAllWorkflows bool

	// Health.

	// StrangersDegradeHealth reports three wrong signatures in a row, whoever has sent them.
	StrangersDegradeHealth bool
	// ExpectsOnlyArrivals makes true the default of expect.filtered.
	ExpectsOnlyArrivals bool
	// InvalidRequestsDegradeHealth stores or reports a request that a validation refuses, although its sender gets the reason.
	InvalidRequestsDegradeHealth bool
	// DifferingVariablesAreHealthy makes it a notice, and no reason, that nodes have different credentials or source addresses.
	DifferingVariablesAreHealthy bool

	// Reloads, deployments and restores.

	// UnmergedImports assumes that import has not merged steps, so the positions that 0.3.0 has recorded for a message are trusted.
	UnmergedImports bool
	// RollbackRestoresVariables makes reload --previous restore the files of variables too.
	RollbackRestoresVariables bool
	// AcceptsRenames accepts a new id for a workflow or its consumer, even if kept files are then delivered again.
	AcceptsRenames bool
	// StrandedStateOnlyWarns accepts a change that separates a workflow from its position, its blocked keys or its remembered ids.
	StrandedStateOnlyWarns bool
	// AnyFailedStartUndoesReload undoes a reload for a changed workflow that cannot start, even if the change is not the cause.
	AnyFailedStartUndoesReload bool
	// DryRunIgnoresRefusal lets a dry run succeed although messages in flight would prevent the change.
	DryRunIgnoresRefusal bool
	// UnmetNeedsOnlyWarn deploys a release that adds an address, a program or a folder which a node lacks.
	UnmetNeedsOnlyWarn bool
	// OtherReleaseStartsWorkflows lets a node start workflows with nodes: all while its release differs from that of the master.
	OtherReleaseStartsWorkflows bool
	// LeadsWithWithdrawnRelease does not publish a rollback, so another node may lead with the release that was rolled back.
	LeadsWithWithdrawnRelease bool
	// RestoreAssumesBackupRelease lets restore use the release of the backup without --release, even if the node's files differ.
	RestoreAssumesBackupRelease bool
	// RestoreMarksOnlyForPeriod marks messages after a restore only for --mark-for, even if the backlog takes longer.
	RestoreMarksOnlyForPeriod bool

	// The cluster. These fields also depend on cluster.compatibility, so they must be read from the result of LegacyOf.

	// NarrowTerms skips terms at a restore or a recovery, instead of beginning a generation, whose terms need 64 bits.
	NarrowTerms bool
	// RemovalKeepsStandby makes members remove take only the vote of a running node.
	RemovalKeepsStandby bool
	// WaitingIsHealthy does not degrade health while cachesync.alone=wait needs every standby.
	WaitingIsHealthy bool
	// RotationNeedsRestart reads the key file only at the start, and exchanges no keys with other nodes.
	RotationNeedsRestart bool
	// LowersLevelUnconfirmed accepts a deployment or a reload that lowers the level, without --force.
	LowersLevelUnconfirmed bool
	// FilesIgnoreClusterLevel gives an adapter file without a level the defaults of Base, instead of those of the cluster.
	FilesIgnoreClusterLevel bool
}

// EngineLegacy has the fields of Legacy that change how the engine runs a workflow. A reload restarts a workflow if one of them differs.
type EngineLegacy struct {
	ForgetsIDsAtLimit, StoresFailedQueries, NoReserves, LateAgentFails bool
	UnmarkedEqualRequests, KeepsFailedChanges                          bool

	InvalidRequestsDegradeHealth bool

	NoReadAhead, RewritesAccepted, RetriesAtFailedStep, KeysIgnoreMetadata, StartsOverAfterWrite bool
}

// Engine returns the fields that the engine reads.
func (l Legacy) Engine() EngineLegacy {
	return EngineLegacy{
		ForgetsIDsAtLimit: l.ForgetsIDsAtLimit, StoresFailedQueries: l.StoresFailedQueries, NoReserves: l.NoReserves,
		NoReadAhead: l.NoReadAhead, RewritesAccepted: l.RewritesAccepted, RetriesAtFailedStep: l.RetriesAtFailedStep,
		KeysIgnoreMetadata: l.KeysIgnoreMetadata, StartsOverAfterWrite: l.StartsOverAfterWrite, LateAgentFails: l.LateAgentFails,
		UnmarkedEqualRequests: l.UnmarkedEqualRequests, KeepsFailedChanges: l.KeepsFailedChanges,
		InvalidRequestsDegradeHealth: l.InvalidRequestsDegradeHealth,
	}
}

// LegacyOf returns the old behaviours of a node. file is the level of its adapter file, or empty if it has none. cluster is the value of
// cluster.compatibility, or empty if that is not set.
func LegacyOf(file, cluster Level) Legacy {
	var legacy Legacy
	for _, b := range behaviours {
		*b.field(&legacy) = b.appliesAt(file, cluster)
	}
	return legacy
}

// Legacy returns the old behaviours of an adapter file at this level. The empty level has those of Base.
func (l Level) Legacy() Legacy {
	if legacy, known := legacyByLevel[l]; known {
		return legacy
	}
	return legacyByLevel[Base]
}

// legacyByLevel saves the walk through the table, because some callers ask for each message.
var legacyByLevel = func() map[Level]Legacy {
	all := map[Level]Legacy{}
	for _, level := range Levels() {
		all[Level(level)] = LegacyOf(Level(level), "")
	}
	return all
}()
