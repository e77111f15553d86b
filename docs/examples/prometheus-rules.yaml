# Alerts on a cluster of Understudy, for Prometheus. Each cluster is a scrape job of its own, whose name begins with understudy:
#
#   scrape_configs:
#     - job_name: understudy-orders
#       scrape_interval: 5s
#       static_configs: [{targets: ["10.0.0.1:9464", "10.0.0.2:9464", "10.0.0.3:9464"]}]
groups:
  - name: understudy
    rules:
      # The work is not done, or done twice. `for` should be longer than the detection time.
      - alert: UnderstudyNobodyWorks
        expr: >-
          sum by (job) (understudy_active) == 0
          or count by (job) (up{job=~"understudy.*"}) unless on (job) understudy_active
        for: 15s
        labels: {severity: critical}
        annotations:
          summary: No node of {{ $labels.job }} does the work
          description: "`understudy status` on any node shows the reason. If no node answers, all are down, or Prometheus cannot reach them."
      - alert: UnderstudyTwoWork
        expr: sum by (job) (understudy_active) > 1
        for: 15s
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} nodes of {{ $labels.job }} do the same work"
          description: They do not hear each other. When they do, one of them stands down by itself.
      - alert: UnderstudyWorkStandsStill
        expr: >-
          understudy_mirror_waiting == 1 or understudy_gate_lapsed == 1
          or understudy_active == 1 and on (job, instance) understudy_workload_running == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} leads {{ $labels.job }} and does nothing"
          description: It waits for standbys in sync or for a majority, or its workload does not start. `understudy status` shows which.
      - alert: UnderstudyUnknown
        expr: absent(up{job=~"understudy.*"})
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: Prometheus knows no node of Understudy
          description: Its scrape configuration has no job whose name begins with understudy, or that job has no targets.

      # The cluster's own verdict; its limits are in the adapter file and the properties. Every node exports it, so max removes the copies.
      - alert: UnderstudyWorkflowStalled
        expr: max by (job, workflow) (understudy_health_reason{code="stalled"})
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.workflow }} of {{ $labels.job }} makes no progress while messages wait"
          description: "`understudy health` names the step and the cause."
      - alert: UnderstudyWorkflowSilent
        expr: max by (job, workflow) (understudy_health_reason{code="silence"})
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.workflow }} of {{ $labels.job }} has not received an expected message"
      - alert: UnderstudyFailing
        expr: max by (job, code, workflow, node) (understudy_health_reason{code!~"stalled|silence|no-master|not-working"}) == 2
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job }} is failing: {{ $labels.code }}"
          description: "`understudy health` has the details and the remedy."
      - alert: UnderstudyWorkflowBehind
        expr: max by (job, workflow) (understudy_health_reason{code=~"old-message|backlog"})
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.workflow }} of {{ $labels.job }} has a large backlog or an old message"
      - alert: UnderstudyDiskFilling
        expr: max by (job, node) (understudy_health_reason{code="disk"})
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The disk of {{ $labels.node }} in {{ $labels.job }} is filling up"
      - alert: UnderstudyCertificateExpires
        expr: max by (job, node) (understudy_health_reason{code="certificate"})
        labels: {severity: warning}
        annotations:
          summary: "A certificate of {{ $labels.node }} in {{ $labels.job }} expires soon, or has expired"
      # The reasons that no other rule covers.
      - alert: UnderstudyUnhealthy
        expr: >-
          max by (job, code, workflow, node) (understudy_health_reason{
          code!~"stalled|silence|old-message|backlog|disk|certificate|no-master|not-working|no-standby|cannot-lead|paused|failed-messages|workflow-stopped"}) == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }} reports {{ $labels.code }}"
          description: "`understudy health` has the details and the remedy."

      # The next fault would cost more than it should.
      - alert: UnderstudyNodeDoesNotAnswer
        expr: up{job=~"understudy.*"} == 0 or understudy_status_up == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} of {{ $labels.job }} does not answer"
      - alert: UnderstudyNextFaultLosesMessages
        expr: understudy_mirror_in_sync_standbys == 0 or understudy_mirror_below_minimum == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }}: too few standbys have the messages in flight"
          description: If {{ $labels.instance }} is lost now, so may be what it has under way.
      - alert: UnderstudyCannotLead
        expr: understudy_can_lead == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} of {{ $labels.job }} could not take over"
      - alert: UnderstudyPaused
        expr: understudy_paused == 1
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }} has been paused for an hour: no node would take over"
          description: "`understudy resume` on any node ends that."

      # A person is needed, or will be.
      - alert: UnderstudyMessagesWait
        expr: sum by (job, channel, workflow) (understudy_messages_held) + sum by (job, channel, workflow) (understudy_messages_stored) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} messages of {{ $labels.channel }}/{{ $labels.workflow }} wait for a person"
          description: "`understudy failed list` on the master shows the causes."
      - alert: UnderstudyWorkflowStopped
        expr: understudy_workflow_started == 0 and on (job, instance) understudy_active == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.channel }}/{{ $labels.workflow }} of {{ $labels.job }} does not run"
      - alert: UnderstudyPluginRestarted
        expr: increase(understudy_plugin_restarts_total[10m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "The plugin {{ $labels.plugin }} of {{ $labels.instance }} has died"
      - alert: UnderstudyMachineStalls
        expr: increase(understudy_stalls_total[10m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} stood still: its machine is too busy, or was suspended"
      - alert: UnderstudyTakenOver
        expr: changes(understudy_term[10m]) > 0 and on (job, instance) understudy_active == 1
        labels: {severity: info}
        annotations:
          summary: "{{ $labels.instance }} leads {{ $labels.job }} now"
          description: "`understudy takeovers` there shows how long it took."
