# promtool test rules prometheus-rules_test.yaml
rule_files: [prometheus-rules.yaml]
evaluation_interval: 5s
tests:
  - name: all is well, then the master dies, and another node leads 5 s later
    interval: 5s
    input_series:
      - {series: 'up{job="understudy", instance="a"}', values: 1x4 0x20}
      - {series: 'up{job="understudy", instance="b"}', values: 1x24}
      - {series: 'understudy_active{job="understudy", instance="a"}', values: 1x4 stale}
      - {series: 'understudy_active{job="understudy", instance="b"}', values: 0x5 1x19}
      - {series: 'understudy_term{job="understudy", instance="b"}', values: 1x5 2x19}
    alert_rule_test:
      - {eval_time: 20s, alertname: UnderstudyNobodyWorks, exp_alerts: []}
      - {eval_time: 60s, alertname: UnderstudyNobodyWorks, exp_alerts: []}
      - eval_time: 60s
        alertname: UnderstudyTakenOver
        exp_alerts:
          - exp_labels: {severity: info, job: understudy, instance: b}
            exp_annotations: {summary: b leads understudy now, description: "`understudy takeovers` there shows how long it took."}
      - eval_time: 100s
        alertname: UnderstudyNodeDoesNotAnswer
        exp_alerts:
          - exp_labels: {severity: warning, job: understudy, instance: a}
            exp_annotations: {summary: a of understudy does not answer}

  - name: nothing answers any more
    interval: 5s
    input_series:
      - {series: 'up{job="understudy", instance="a"}', values: 1x4 0x20}
      - {series: 'understudy_active{job="understudy", instance="a"}', values: 1x4 stale}
    alert_rule_test:
      - {eval_time: 20s, alertname: UnderstudyNobodyWorks, exp_alerts: []}
      - eval_time: 45s
        alertname: UnderstudyNobodyWorks
        exp_alerts:
          - exp_labels: {severity: critical, job: understudy}
            exp_annotations:
              summary: No node of understudy does the work
              description: "`understudy status` on any node shows the reason. If no node answers, all are down, or Prometheus cannot reach them."

  - name: Prometheus has no node to ask
    interval: 5s
    input_series:
      - {series: 'up{job="other", instance="a"}', values: 1x100}
    alert_rule_test:
      - eval_time: 6m
        alertname: UnderstudyUnknown
        exp_alerts:
          - exp_labels: {severity: critical}
            exp_annotations:
              summary: Prometheus knows no node of Understudy
              description: Its scrape configuration has no job whose name begins with understudy, or that job has no targets.

  - name: two clusters, one of them cut in two
    interval: 5s
    input_series:
      - {series: 'understudy_active{job="understudy-orders", instance="a"}', values: 1x20}
      - {series: 'understudy_active{job="understudy-bookings", instance="b"}', values: 1x20}
      - {series: 'understudy_active{job="understudy-bookings", instance="c"}', values: 0x4 1x16}
    alert_rule_test:
      - eval_time: 60s
        alertname: UnderstudyTwoWork
        exp_alerts:
          - exp_labels: {severity: critical, job: understudy-bookings}
            exp_annotations:
              summary: 2 nodes of understudy-bookings do the same work
              description: They do not hear each other. When they do, one of them stands down by itself.

  - name: a master that does nothing, without a standby, with failed messages
    interval: 5s
    input_series:
      - {series: 'understudy_active{job="understudy", instance="a"}', values: 1x100}
      - {series: 'understudy_workload_running{job="understudy", instance="a"}', values: 0x100}
      - {series: 'understudy_mirror_in_sync_standbys{job="understudy", instance="a"}', values: 0x100}
      - {series: 'understudy_messages_held{job="understudy", instance="a", channel="files", workflow="in"}', values: 1x100}
      - {series: 'understudy_messages_stored{job="understudy", instance="a", channel="files", workflow="in"}', values: 2x100}
    alert_rule_test:
      - eval_time: 2m
        alertname: UnderstudyWorkStandsStill
        exp_alerts:
          - exp_labels: {severity: critical, job: understudy, instance: a}
            exp_annotations:
              summary: a leads understudy and does nothing
              description: It waits for standbys in sync or for a majority, or its workload does not start. `understudy status` shows which.
      - eval_time: 2m
        alertname: UnderstudyNextFaultLosesMessages
        exp_alerts:
          - exp_labels: {severity: warning, job: understudy, instance: a}
            exp_annotations:
              summary: "understudy: too few standbys have the messages in flight"
              description: If a is lost now, so may be what it has under way.
      - eval_time: 2m
        alertname: UnderstudyMessagesWait
        exp_alerts:
          - exp_labels: {severity: warning, job: understudy, channel: files, workflow: in}
            exp_annotations:
              summary: 3 messages of files/in wait for a person
              description: "`understudy failed list` on the master shows the causes."

  - name: the receiver is down for a minute, and both nodes report it
    interval: 5s
    input_series:
      - {series: 'understudy_health_reason{job="understudy", instance="a", code="stalled", workflow="orders", step="producer"}', values: 2x12 stale}
      - {series: 'understudy_health_reason{job="understudy", instance="b", code="stalled", workflow="orders", step="producer"}', values: 2x12 stale}
    alert_rule_test:
      - eval_time: 60s
        alertname: UnderstudyWorkflowStalled
        exp_alerts:
          - exp_labels: {severity: critical, job: understudy, workflow: orders}
            exp_annotations:
              summary: orders of understudy makes no progress while messages wait
              description: "`understudy health` names the step and the cause."
      - {eval_time: 60s, alertname: UnderstudyUnhealthy, exp_alerts: []}
      - {eval_time: 70s, alertname: UnderstudyWorkflowStalled, exp_alerts: []}

  - name: each of the other reasons has one alert
    interval: 5s
    input_series:
      - {series: 'understudy_health_reason{job="understudy", instance="a", code="silence", workflow="prices"}', values: 2x24}
      - {series: 'understudy_health_reason{job="understudy", instance="a", code="backlog", workflow="orders"}', values: 1x24}
      - {series: 'understudy_health_reason{job="understudy", instance="a", code="old-message", workflow="orders"}', values: 1x24}
      - {series: 'understudy_health_reason{job="understudy", instance="a", code="disk", node="b"}', values: 1x24}
      - {series: 'understudy_health_reason{job="understudy", instance="a", code="certificate", node="a"}', values: 1x24}
      - {series: 'understudy_health_reason{job="understudy", instance="a", code="disconnected", workflow="orders", step="consumer"}', values: 2x24}
      - {series: 'understudy_health_reason{job="understudy", instance="a", code="disconnected", workflow="prices", step="producer"}', values: 1x24}
    alert_rule_test:
      - eval_time: 90s
        alertname: UnderstudyWorkflowSilent
        exp_alerts:
          - exp_labels: {severity: critical, job: understudy, workflow: prices}
            exp_annotations: {summary: prices of understudy has not received an expected message}
      - eval_time: 90s
        alertname: UnderstudyWorkflowBehind
        exp_alerts:
          - exp_labels: {severity: warning, job: understudy, workflow: orders}
            exp_annotations: {summary: orders of understudy has a large backlog or an old message}
      - eval_time: 90s
        alertname: UnderstudyDiskFilling
        exp_alerts:
          - exp_labels: {severity: warning, job: understudy, node: b}
            exp_annotations: {summary: The disk of b in understudy is filling up}
      - eval_time: 90s
        alertname: UnderstudyCertificateExpires
        exp_alerts:
          - exp_labels: {severity: warning, job: understudy, node: a}
            exp_annotations: {summary: "A certificate of a in understudy expires soon, or has expired"}
      - eval_time: 90s
        alertname: UnderstudyFailing
        exp_alerts:
          - exp_labels: {severity: critical, job: understudy, code: disconnected, workflow: orders}
            exp_annotations: {summary: "understudy is failing: disconnected", description: "`understudy health` has the details and the remedy."}
      - eval_time: 90s
        alertname: UnderstudyUnhealthy
        exp_alerts:
          - exp_labels: {severity: warning, job: understudy, code: disconnected, workflow: prices}
            exp_annotations: {summary: understudy reports disconnected, description: "`understudy health` has the details and the remedy."}
