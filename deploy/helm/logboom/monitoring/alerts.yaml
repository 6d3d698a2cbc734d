# Prometheus alert rules for Logboom. Name this file under rule_files, or let the chart make a PrometheusRule of it.
# docs/operate/alerts.md has a runbook entry for each. The labels cluster, namespace and job tell one Logboom cluster from another.
#
# A counter appears with its first count, which increase() cannot see. So a rule on a rare event also asks for new series.
groups:
  - name: logboom-nodes
    rules:
      - alert: LogboomNodeDown
        expr: up == 0 and on (cluster, namespace, job, instance) last_over_time(logboom_disk_full[1d])
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: 'Node {{ $labels.instance }} does not answer.'
          runbook: docs/operate/alerts.md#logboomnodedown
      - alert: LogboomNoLeader
        expr: count by (cluster, namespace, job) (max by (cluster, namespace, job, partition) (logboom_partition_leader) == 0)
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: 'Partitions without a leader: {{ $value }}.'
          runbook: docs/operate/alerts.md#logboomnoleader
      - alert: LogboomTrimmingHeld
        # Longer than a new partition waits for its first snapshot.
        expr: sum without (partition) (logboom_partition_trim_held) > 0
        for: 2h
        labels: { severity: warning }
        annotations:
          summary: 'Partitions on {{ $labels.instance }} whose log is not trimmed: {{ $value }}.'
          runbook: docs/operate/alerts.md#logboomtrimmingheld
      - alert: LogboomSnapshotTooOld
        # An idle partition needs no new snapshots. The bytes begin at 0 with each process, but the age outlasts a restart.
        expr: |
          max by (cluster, namespace, job, partition) (logboom_partition_unarchived_bytes > 0 or logboom_partition_unarchived_age_seconds) > 0
          unless on (cluster, namespace, job, partition) changes(logboom_partition_lsn{kind="archived"}[10m]) > 0
        for: 3h
        labels: { severity: warning }
        annotations:
          summary: 'Partition {{ $labels.partition }} has new records, and has had no snapshot for three hours.'
          runbook: docs/operate/alerts.md#logboomsnapshottooold
      - alert: LogboomRecoveryPointMissed
        expr: |
          max by (cluster, namespace, job, partition) (
            logboom_partition_unarchived_age_seconds > ignoring (partition) group_left logboom_snapshot_max_age_seconds + 600
          )
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: 'Partition {{ $labels.partition }} has a record from {{ $value | humanizeDuration }} ago that is in no snapshot.'
          runbook: docs/operate/alerts.md#logboomrecoverypointmissed
      - alert: LogboomSealingBehind
        expr: logboom_sealing_backlog_growth_bytes >= 2 ^ 30 or max_over_time(logboom_sealing_slows_appends[5m]) > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: 'Partition {{ $labels.partition }} takes appends faster than {{ $labels.instance }} seals them.'
          runbook: docs/operate/alerts.md#logboomsealingbehind
      - alert: LogboomSealingFailing
        expr: logboom_sealing_failing > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} cannot seal the history of partition {{ $labels.partition }}.'
          runbook: docs/operate/alerts.md#logboomsealingfailing
      - alert: LogboomSegmentMissing
        expr: logboom_sealing_missing_files > 0
        for: 15m
        labels: { severity: critical }
        annotations:
          summary: '{{ $labels.instance }} lacks a sound file of {{ $value }} sealed segments of partition {{ $labels.partition }}.'
          runbook: docs/operate/alerts.md#logboomsegmentmissing
      - alert: LogboomSegmentLost
        expr: max by (cluster, namespace, job, partition) (logboom_sealing_lost_files) > 0
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: 'The repository has lost the only copy of {{ $value }} sealed segments of partition {{ $labels.partition }}.'
          runbook: docs/operate/alerts.md#logboomsegmentlost
      - alert: LogboomDiskFilling
        # The WAL grows and shrinks with every snapshot, so the trend is taken over several.
        expr: predict_linear(logboom_disk_free_bytes[6h], 24 * 3600) < 0
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: 'At this rate the disk of {{ $labels.instance }} is full within a day.'
          runbook: docs/operate/alerts.md#logboomdiskfilling
      - alert: LogboomDiskFull
        expr: max_over_time(logboom_disk_full[5m]) == 1
        labels: { severity: critical }
        annotations:
          summary: 'Node {{ $labels.instance }} rejects appends, because its disk is full.'
          runbook: docs/operate/alerts.md#logboomdiskfull
      - alert: LogboomCertificateExpiring
        expr: min without (listener) (logboom_security_certificate_expiry_timestamp_seconds) - time() < 14 * 86400
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: 'A certificate of {{ $labels.instance }} expires in less than 14 days.'
          runbook: docs/operate/alerts.md#logboomcertificateexpiring
      - alert: LogboomOwnLogDropped
        expr: |
          increase(logboom_log_dropped_lines_total[30m]) > 0
          or increase(logboom_agent_log_dropped_lines_total[30m]) > 0
          or logboom_log_dropped_lines_total > 0 unless logboom_log_dropped_lines_total offset 30m
          or logboom_agent_log_dropped_lines_total > 0 unless logboom_agent_log_dropped_lines_total offset 30m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} has dropped lines of its own log {{ $labels.destination }}.'
          runbook: docs/operate/alerts.md#logboomownlogdropped

  # These series move from node to node with the coordinator of groups, so the rules leave the instance out.
  - name: logboom-consumers
    rules:
      - alert: LogboomGroupLagging
        expr: max by (cluster, namespace, job, group, topic) (logboom_group_lag_seconds) > 900
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: 'Group {{ $labels.group }} is {{ $value | humanizeDuration }} behind in {{ $labels.topic }}.'
          runbook: docs/operate/alerts.md#logboomgrouplagging
      - alert: LogboomGroupLostRecords
        # The gauge returns to 0 as soon as the group goes on.
        expr: max by (cluster, namespace, job, group, topic) (max_over_time(logboom_group_lost_records[30m])) > 0
        labels: { severity: warning }
        annotations:
          summary: 'Retention has deleted records of {{ $labels.topic }} that group {{ $labels.group }} had not read.'
          runbook: docs/operate/alerts.md#logboomgrouplostrecords
      - alert: LogboomGroupLagUnknown
        expr: max by (cluster, namespace, job) (logboom_group_unreported_topics) > 0
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: 'Pairs of a group and a topic whose lag is not known: {{ $value }}.'
          runbook: docs/operate/alerts.md#logboomgrouplagunknown
      - alert: LogboomExportLagging
        expr: |
          max by (cluster, namespace, job, export, topic) (logboom_export_lag_seconds) > 3600
          unless on (cluster, namespace, job, export) logboom_export_paused == 1
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: 'Export {{ $labels.export }} is {{ $value | humanizeDuration }} behind in {{ $labels.topic }}.'
          runbook: docs/operate/alerts.md#logboomexportlagging
      - alert: LogboomExportFailing
        expr: max by (cluster, namespace, job, export, topic) (logboom_export_failing_shards) > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: 'Shards of export {{ $labels.export }} that fail: {{ $value }}.'
          runbook: docs/operate/alerts.md#logboomexportfailing
      - alert: LogboomExportLostRecords
        # The gauge is the sum of all gaps so far.
        expr: |
          max by (cluster, namespace, job, export, topic) (logboom_export_lost_records)
          > min by (cluster, namespace, job, export, topic) (min_over_time(logboom_export_lost_records[1h]))
        labels: { severity: critical }
        annotations:
          summary: 'Retention has deleted records of {{ $labels.topic }} that export {{ $labels.export }} had not written.'
          runbook: docs/operate/alerts.md#logboomexportlostrecords

  - name: logboom-agents
    rules:
      - alert: LogboomAgentDown
        expr: up == 0 and on (cluster, namespace, job, instance) last_over_time(logboom_agent_problems[1d])
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: 'Agent {{ $labels.instance }} does not answer.'
          runbook: docs/operate/alerts.md#logboomagentdown
      - alert: LogboomAgentLagging
        expr: logboom_agent_lag_bytes > 8 * 1024 * 1024
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: 'Agent {{ $labels.instance }} is {{ $value | humanize1024 }}B behind in pipeline {{ $labels.pipeline }}.'
          runbook: docs/operate/alerts.md#logboomagentlagging
      - alert: LogboomAgentCannotStore
        expr: count by (cluster, namespace, job, topic) (logboom_agent_topic_failing == 1)
        for: 10m
        labels: { severity: critical }
        annotations:
          summary: 'Agents that can store nothing in {{ $labels.topic }}: {{ $value }}.'
          runbook: docs/operate/alerts.md#logboomagentcannotstore
      - alert: LogboomLinesLost
        # Records that were cut or did not parse are stored.
        expr: |
          increase(logboom_agent_losses_total{cause!~"cut|unparsed|repeated"}[30m]) > 0
          or logboom_agent_losses_total{cause!~"cut|unparsed|repeated"} > 0 unless logboom_agent_losses_total offset 30m
        labels: { severity: warning }
        annotations:
          summary: 'Agent {{ $labels.instance }} has lost lines: {{ $labels.cause }}.'
          runbook: docs/operate/alerts.md#logboomlineslost
      - alert: LogboomOperatorFailing
        expr: logboom_operator_failing == 1
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: 'Operator {{ $labels.instance }} cannot apply LogPipelines.'
          runbook: docs/operate/alerts.md#logboomoperatorfailing
