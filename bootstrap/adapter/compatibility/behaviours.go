package compatibility

// scope is the subject of a behaviour, and determines which level ends it.
type scope uint8

const (
	// ofWorkflow and ofAdapter end with the level of the adapter file.
	ofWorkflow scope = iota
	ofAdapter
	// ofCluster ends with the level of the adapter file or with cluster.compatibility, whichever is higher.
	ofCluster
	// ofProperty ends with cluster.compatibility.
	ofProperty
)

// behaviour is a row for a field of Legacy.
type behaviour struct {
	// ends is the first level that does not have the behaviour.
	ends  Level
	scope scope
	field func(*Legacy) *bool
	// concerns, if not nil, limits the workflows or nodes for which the check lists the change.
	concerns func(facts) bool
	// change describes what happens from that level on. The manual has the same sentence; see docs/releases.
	change string
}

func (b behaviour) appliesAt(file, cluster Level) bool {
	switch b.scope {
	case ofProperty:
		return !cluster.AtLeast(b.ends)
	case ofCluster:
		return !file.AtLeast(b.ends) && !cluster.AtLeast(b.ends)
	default:
		return !file.AtLeast(b.ends)
	}
}

func (b behaviour) isFor(f facts) bool { return b.concerns == nil || b.concerns(f) }

// behaviours has one row for each field of Legacy. The level of a released row never changes.
var behaviours = []behaviour{
	{V04, ofWorkflow, func(l *Legacy) *bool { return &l.NumberedSteps }, uses("switch", "fallback", "all", "broker", "produce", "processors", "try", "catch", "for_each"),
		"Nested services and the members of `all` have names instead of numbers, also in metrics"},
	{V04, ofWorkflow, func(l *Legacy) *bool { return &l.FailedCheckIsFalse }, uses("switch"),
		"If a check of the producer `switch` fails, the message fails instead of going to the next case"},
	{V04, ofWorkflow, func(l *Legacy) *bool { return &l.TracesNeedAgent }, uses("http", "http_client", "http_server", "amqp", "kafka", "jetstream"),
		"Receivers get the sender's trace context even without the agent `trace`"},
	{V04, ofWorkflow, func(l *Legacy) *bool { return &l.UnevaluatedOnlyWarns }, mentions("${!"),
		"An interpolation in an option that does not evaluate it is refused"},
	{V04, ofAdapter, func(l *Legacy) *bool { return &l.FormerKeys }, func(f facts) bool { return f.FormerKeys },
		"New messages get the current keys instead of those of 0.3.0, permanently"},
	{V04, ofAdapter, func(l *Legacy) *bool { return &l.TestsRunLive }, nil,
		"`bootstrap test` runs a service with effects only with `--live`"},
	{V04, ofAdapter, func(l *Legacy) *bool { return &l.UnmergedImports }, func(f facts) bool { return f.Imported },
		"In an imported file, a message that 0.3.0 has left in flight is held if `import` may have merged its steps"},
	{V04, ofAdapter, func(l *Legacy) *bool { return &l.RollbackRestoresVariables }, func(f facts) bool { return f.Variables },
		"`reload --previous` does not restore the files of `variables`"},

	{V05, ofWorkflow, func(l *Legacy) *bool { return &l.ErrorsByStep }, func(f facts) bool { return processes(f) && !f.PassesErrors },
		"An error that nothing catches fails the message, instead of reaching later processors and outputs"},
	{V05, ofWorkflow, func(l *Legacy) *bool { return &l.InputResourcesPassErrors }, uses("input_resources"),
		"After an error in an input resource, its other processors are skipped"},
	{V05, ofWorkflow, func(l *Legacy) *bool { return &l.InexactValues }, func(f facts) bool { return f.Calculates },
		"Mappings calculate in decimals, count characters instead of bytes, and read \"0010\" as 10 instead of 8"},
	{V05, ofWorkflow, func(l *Legacy) *bool { return &l.CalculateTruncates }, mentions("calculate("),
		"`calculate(\"7 / 2\")` is 3.5 instead of 3"},
	{V05, ofWorkflow, func(l *Legacy) *bool { return &l.LastRepeatedKeyWins }, processes,
		"A JSON object with two different values for one key fails, instead of keeping the last"},
	{V05, ofWorkflow, func(l *Legacy) *bool { return &l.MutationSortsKeys }, uses("mutation"),
		"A `mutation` that sets only metadata leaves the content as it is, instead of sorting its keys"},
	{V05, ofWorkflow, func(l *Legacy) *bool { return &l.UncheckedOrigins }, uses("xml", "csv", "records"),
		"A mapping fails if it counts a single XML element as a list, or reads a column that a CSV row lacks"},
	{V05, ofWorkflow, func(l *Legacy) *bool { return &l.NoReadAhead }, func(f facts) bool { return !f.SetsWindow },
		"Up to 1,024 messages are received ahead, even if the producer takes one at a time"},
	{V05, ofWorkflow, func(l *Legacy) *bool { return &l.RewritesAccepted }, func(f facts) bool { return !f.AllNodes },
		"A retry leaves out the parts that a receiver has accepted, instead of writing them again"},
	{V05, ofWorkflow, func(l *Legacy) *bool { return &l.RetriesAtFailedStep }, processes,
		"The retry of a failed part or an interrupted message begins before its last mappings, instead of at the failed step"},
	{V05, ofWorkflow, func(l *Legacy) *bool { return &l.RetriesMultiply }, uses("http", "http_client"),
		"Either the workflow or its HTTP client repeats a request, instead of both"},
	{V05, ofWorkflow, func(l *Legacy) *bool { return &l.UnprobedWebsockets }, uses("websocket"),
		"A quiet websocket server gets a new connection every 15 s, and health reports a frozen one"},
	{V05, ofWorkflow, func(l *Legacy) *bool { return &l.SlowRestarts }, func(f facts) bool { return !f.SetsRestart },
		"Without `restart`, the delay between restarts is at most 5 s instead of a minute"},
	{V05, ofWorkflow, func(l *Legacy) *bool { return &l.NoIgnoredKeyWarning }, uses("http_server"),
		"The check reports an `http_server` that ignores the `Idempotency-Key`"},
	{V05, ofWorkflow, func(l *Legacy) *bool { return &l.NoSplitLookupWarning }, uses("sql"),
		"The check reports a lookup that misses the rows of earlier parts of its message"},
	{V05, ofWorkflow, func(l *Legacy) *bool { return &l.RivalsOnlyWarn }, uses("sql", "kafka", "jetstream", "amqp"),
		"Two consumers of the same rows, Kafka group, durable or subscription are refused"},
	{V05, ofWorkflow, func(l *Legacy) *bool { return &l.OtherReleaseStartsWorkflows }, func(f facts) bool { return f.AllNodes },
		"A node with another release than the master starts no workflow with `nodes: all`"},
	{V05, ofAdapter, func(l *Legacy) *bool { return &l.RisksOnlyWarn }, nil,
		"A component that can lose or duplicate messages unnoticed is refused, unless its workflow has `accept`"},
	{V05, ofAdapter, func(l *Legacy) *bool { return &l.PrivateValuesInErrors }, func(f facts) bool { return f.Variables },
		"The values of private files are hidden in the error of a service, also in `error()` and in replies"},
	{V05, ofAdapter, func(l *Legacy) *bool { return &l.QuotedVariablesOnlyWarn }, func(f facts) bool { return f.Variables },
		"A variable whose file has its value in quotes is refused"},
	{V05, ofAdapter, func(l *Legacy) *bool { return &l.MissingNetworkOnlyWarns }, func(f facts) bool { return f.Election },
		"`-configcheck` fails on a machine that has no network for the election"},
	{V05, ofAdapter, func(l *Legacy) *bool { return &l.StartsInOrder }, func(f facts) bool { return f.Plugins },
		"Agents get the start events as the workflows start instead of in the order of the file, and a veto does not end the whole start"},
	{V05, ofAdapter, func(l *Legacy) *bool { return &l.FailedStartExits }, func(f facts) bool { return !f.Election },
		"A node without an election keeps running if a workflow cannot start, instead of exiting with 1"},
	{V05, ofAdapter, func(l *Legacy) *bool { return &l.ReadyNeedsAllWorkflows }, nil,
		"`/primary`, `/readyz` and `/sharing` succeed even while a workflow has not started"},
	{V05, ofAdapter, func(l *Legacy) *bool { return &l.AcceptsRenames }, uses("after", "records"),
		"A rename that would deliver files again needs `--force`"},
	{V05, ofAdapter, func(l *Legacy) *bool { return &l.AnyFailedStartUndoesReload }, nil,
		"A workflow that cannot start undoes a reload or deployment only if the change can be the cause"},
	{V05, ofAdapter, func(l *Legacy) *bool { return &l.DryRunIgnoresRefusal }, nil,
		"A dry run fails if messages in flight would prevent the change"},
	{V05, ofAdapter, func(l *Legacy) *bool { return &l.LeadsWithWithdrawnRelease }, func(f facts) bool { return f.Election },
		"A node does not lead with a release that another node has rolled back"},
	{V05, ofAdapter, func(l *Legacy) *bool { return &l.RestoreAssumesBackupRelease }, nil,
		"`restore` needs `--release` if the node's files or `cluster.name` differ from the backup"},
	{V05, ofAdapter, func(l *Legacy) *bool { return &l.RestoreMarksOnlyForPeriod }, nil,
		"After a restore, messages are marked until the backlog is read, and not only for `--mark-for`"},
	{V05, ofCluster, func(l *Legacy) *bool { return &l.NarrowTerms }, func(f facts) bool { return f.Election },
		"After `restore` and `members recover`, term numbers have 15 digits, which stops the nodes from before"},
	{V05, ofCluster, func(l *Legacy) *bool { return &l.RemovalKeepsStandby }, func(f facts) bool { return f.Quorum },
		"`members remove` removes a running node, instead of only taking its vote"},
	{V05, ofCluster, func(l *Legacy) *bool { return &l.WaitingIsHealthy }, func(f facts) bool { return f.WaitsForStandby },
		"Health is degraded while `cachesync.alone=wait` needs every standby"},
	{V05, ofProperty, func(l *Legacy) *bool { return &l.RotationNeedsRestart }, func(f facts) bool { return f.Keyed },
		"The cluster key is replaced without a restart"},

	{V06, ofWorkflow, func(l *Legacy) *bool { return &l.GuessesFromValues }, func(f facts) bool { return f.Calculates || mentionsAny("==", "!=", "=>", ".contains(")(f) },
		"In a mapping, `+` and `<` work on any two texts, and `==`, `match` and `contains` fail for a text and a number"},
	{V06, ofWorkflow, func(l *Legacy) *bool { return &l.DatesOverflow }, mentionsAny("_iso8601(", "ts_round(", "_strptime("),
		"31 January plus one month is 28 February, `ts_round` goes by the local clock, a month has no length in nanoseconds, and `%Y` needs four digits"},
	{V06, ofWorkflow, func(l *Legacy) *bool { return &l.WritesAnyDate }, mentionsAny(".ts_", ".format_timestamp", ".timestamp("),
		"A date fails if `ts_format` or `ts_strftime` has a pattern of another kind, or if it is a number of seconds beyond the year 9999"},
	{V06, ofWorkflow, func(l *Legacy) *bool { return &l.RoundsUnnoticed }, uses("jq", "jmespath", "javascript"),
		"A message fails if a script, or a calculation of `jq` or `jmespath`, rounds a long number"},
	{V06, ofWorkflow, func(l *Legacy) *bool { return &l.KeysIgnoreMetadata }, uses("unarchive", "try", "for_each", "processors", "javascript"),
		"In a workflow with a lookup, the keys of the parts of new messages also depend on the metadata from their split"},
	{V06, ofWorkflow, func(l *Legacy) *bool { return &l.NoEndlessPagingWarning }, func(f facts) bool { return uses("http_client")(f) && mentions("${!")(f) },
		"The check reports that paging with the input `http_client` never ends"},
	{V06, ofAdapter, func(l *Legacy) *bool { return &l.UnmetNeedsOnlyWarn }, func(f facts) bool { return f.Election },
		"`deploy` needs `--force` if the release adds an address, a program or a folder that a node lacks"},
	{V06, ofCluster, func(l *Legacy) *bool { return &l.LowersLevelUnconfirmed }, func(f facts) bool { return len(f.Components) > 0 },
		"A deployment or reload that lowers the level needs `--force`"},
	{V06, ofProperty, func(l *Legacy) *bool { return &l.FilesIgnoreClusterLevel }, func(f facts) bool { return f.Election && len(f.Components) > 0 },
		"An adapter file without a level has that of the cluster, unless the cluster has run such a file before"},
	{V06, ofAdapter, func(l *Legacy) *bool { return &l.NotifiesHandovers }, func(f facts) bool { return f.Election },
		"A clean `bootstrap handover` sends no notification"},
	{V06, ofWorkflow, func(l *Legacy) *bool { return &l.MismatchesOnlyWarn }, uses("pgp_decrypt", "pgp_encrypt", "decompress", "csv", "xml"),
		"Steps that cannot work together, such as `records` before `pgp_decrypt`, are refused"},

	{V07, ofWorkflow, func(l *Legacy) *bool { return &l.StartsOverAfterWrite }, func(f facts) bool { return processes(f) || uses("all", "switch", "broker")(f) },
		"A retry continues after the last write even if the message is not split, and an edit after a write needs `--rest` or `--resend`"},
	{V07, ofWorkflow, func(l *Legacy) *bool { return &l.UnrepeatableOnlyWarns }, processes,
		"A step whose writes a second attempt could not continue is refused, unless its workflow accepts duplicates"},
	{V07, ofAdapter, func(l *Legacy) *bool { return &l.HandoverStopsAllAtOnce }, func(f facts) bool { return f.Election },
		"A handover first waits for slow workflows while the others work, so it can take twice its timeout"},
	{V07, ofWorkflow, func(l *Legacy) *bool { return &l.ForgetsIDsAtLimit }, func(f facts) bool { return f.SetsRemember },
		"At the limit of ids, a workflow with `remember` waits instead of forgetting the oldest"},
	{V07, ofWorkflow, func(l *Legacy) *bool { return &l.LocalTimesEndInZ }, func(f facts) bool { return uses("sql")(f) && mentions("local")(f) },
		"With `times: local`, `sql` reads a column without a time zone without `Z`"},
	{V07, ofWorkflow, func(l *Legacy) *bool { return &l.DeliversSubtotals }, uses("csv", "xlsx", "records"),
		"In CSV files and workbooks, subtotals, totals without a label and totals that do not add up are left out or fail, instead of being delivered"},
	{V07, ofWorkflow, func(l *Legacy) *bool { return &l.CellsKeepBinaryDigits }, func(f facts) bool { return uses("xlsx")(f) || mentions("xlsx")(f) },
		"A fraction in a workbook has 15 significant digits, so `=1.1*3` is 3.3 instead of 3.3000000000000003"},
	{V07, ofWorkflow, func(l *Legacy) *bool { return &l.WritesWindowsCharacters }, func(f facts) bool { return uses("charset")(f) && uses("to", "format_fixed")(f) },
		"Writing ASCII or ISO 8859 fails for a character that only a Windows code page has"},
	{V07, ofWorkflow, func(l *Legacy) *bool { return &l.MarkOverwritesStatus }, uses("table"),
		"The `sql` consumer does not mark a row whose status its receiver or its owner has changed while it was sent"},
	{V07, ofWorkflow, func(l *Legacy) *bool { return &l.RetriesOutdated }, uses("table", "http_poll"),
		"The retry of a failed row or polled item needs `--outdated` once a newer version of it was delivered"},
	{V07, ofAdapter, func(l *Legacy) *bool { return &l.StrandedStateOnlyWarns }, nil,
		"A deployment or reload that separates a workflow from its position, its blocked keys or its remembered ids needs `--force`"},
	{V07, ofWorkflow, func(l *Legacy) *bool { return &l.NullInAddresses }, mentions("${!"),
		"A missing value in a URL, a subject or another address fails the message, instead of becoming `null`"},
	{V07, ofWorkflow, func(l *Legacy) *bool { return &l.StoresFailedQueries }, uses("allowed_verbs"),
		"A failed GET that has written nothing, and whose sender gets the error, waits for no operator"},
	{V07, ofWorkflow, func(l *Legacy) *bool { return &l.UnsentRepliesOnlyWarn }, uses("reply", "sync_response", "propagate_response"),
		"A reply that the workflow's consumer cannot send is refused"},
	{V07, ofWorkflow, func(l *Legacy) *bool { return &l.NoStdinWarning }, uses("stdin"),
		"The check reports that the input `stdin` can lose data in transit"},
	{V07, ofWorkflow, func(l *Legacy) *bool { return &l.StrangersDegradeHealth }, uses("signature"),
		"Health reports refused signatures only of a sender that was accepted before"},
	{V07, ofAdapter, func(l *Legacy) *bool { return &l.DifferingVariablesAreHealthy }, func(f facts) bool { return f.Election && f.Keyed },
		"Health is degraded while a standby has other credentials or source addresses than the master"},

	{V08, ofAdapter, func(l *Legacy) *bool { return &l.UnbuiltStopsAll }, nil,
		"A node starts, and accepts deployments, without an unchanged workflow whose file or variable it lacks"},
	{V08, ofWorkflow, func(l *Legacy) *bool { return &l.OwnSQLPools }, uses("sql"),
		"`sql` components with equal connection settings share one pool, and `connections` limits them together"},
	{V08, ofWorkflow, func(l *Legacy) *bool { return &l.TrustsPolledAPIs }, uses("http_poll"),
		"`http_poll` does not take a last page that announces more for the end of the list, and adds one request in ten to look below its position"},
	{V08, ofWorkflow, func(l *Legacy) *bool { return &l.MissingColumnsAreNull }, mentionsAny("csv", "xlsx"),
		"A check or another expression fails for a column that a CSV row lacks, as a mapping does"},
	{V08, ofWorkflow, func(l *Legacy) *bool { return &l.LenientSchemas }, mentions("json_schema"),
		"A JSON Schema is refused if it is invalid, has an unknown draft, or refers to another server, and formats such as `date-time` are checked strictly"},
	{V08, ofWorkflow, func(l *Legacy) *bool { return &l.CollectsByFirstRecord }, func(f facts) bool { return uses("collect")(f) && mentions("${!")(f) },
		"`collect` writes separate files for records that differ in `name`, `header` or `footer`"},
	{V08, ofWorkflow, func(l *Legacy) *bool { return &l.NoSubprocessWarning }, uses("subprocess", "dynamic", "ws_path"),
		"The check reports that the consumers `subprocess` and `dynamic`, and a `ws_path`, can lose data in transit"},
	{V08, ofWorkflow, func(l *Legacy) *bool { return &l.NoSkippedStepWarnings }, uses("while", "try"),
		"The check reports a `while` after a split, a `try` inside a handler, and a handler inside a `try`"},
	{V08, ofAdapter, func(l *Legacy) *bool { return &l.LostMirrorIsHealthy }, func(f facts) bool { return f.Election },
		"Health is degraded after the loss of the mirror, as when all nodes stop while it is in memory"},
	{V08, ofWorkflow, func(l *Legacy) *bool { return &l.ExpectsOnlyArrivals }, func(f facts) bool { return f.Expects && !f.SetsChanges },
		"`expect` also requires that a message is delivered, unless it has `filtered: true`"},
	{V08, ofWorkflow, func(l *Legacy) *bool { return &l.InvalidRequestsDegradeHealth }, func(f facts) bool { return f.TakesRequests && f.Services },
		"A request that a validation refuses does not degrade health if its sender gets the reason, and one that a schema refuses is then not stored"},
	{V08, ofWorkflow, func(l *Legacy) *bool { return &l.EmptyBodyEndsList }, uses("http_poll"),
		"A response with the status 200 and no body fails a poll of `http_poll`, unless `items` has a fallback"},
	{V08, ofWorkflow, func(l *Legacy) *bool { return &l.KeepsFailedChanges }, func(f facts) bool { return f.SetsChanges },
		"With `changes`, a newer value replaces a failed change that no receiver may have and no operator has edited"},
	{V08, ofWorkflow, func(l *Legacy) *bool { return &l.AcceptsHTMLPages }, callsHTTP,
		"A message fails if a receiver that used to answer JSON answers it with an HTML page"},
	{V08, ofAdapter, func(l *Legacy) *bool { return &l.NoReserves }, nil,
		"Limits that all workflows share keep a reserve for those that use little, and the ids of `message-id` are removed last"},
	{V08, ofAdapter, func(l *Legacy) *bool { return &l.LateAgentFails }, func(f facts) bool { return f.Plugins },
		"A message that a late agent must see waits as for a slow receiver, instead of failing"},
	{V08, ofCluster, func(l *Legacy) *bool { return &l.UnelectedQuorumStarts }, func(f facts) bool { return f.Quorum && !f.Election },
		"A node with `failover.members` and without an election is refused"},
	{V08, ofWorkflow, func(l *Legacy) *bool { return &l.UnmarkedEqualRequests }, func(f facts) bool { return f.TakesRequests && !f.AllNodes },
		"A request without an id is marked as a possible duplicate if it equals one of the last five minutes"},
	{V08, ofCluster, func(l *Legacy) *bool { return &l.DifferingSettingsAreHealthy }, func(f facts) bool { return f.Election },
		"Health is degraded while a standby has other settings or agents than the master"},
}
