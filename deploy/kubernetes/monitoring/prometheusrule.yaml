# Made of deploy/prometheus/alerts.yml by make docs; a test compares.
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: outbox-relay
  labels:
    app.kubernetes.io/name: outbox-relay
spec:
  groups:
    - name: outbox-relay
      rules:
        - alert: OutboxRelayDown
          expr: |
            avg_over_time(max by (cluster, namespace, job, service, database) (up{job="outbox-relay"})[2m:15s]) <= 0.5
            or absent(up{job="outbox-relay"}) unless on () outbox_relay_ready
          for: 2m
          labels:
            severity: critical
          annotations:
            summary: No outbox-relay can be scraped
            description: If no relay is running, events are delayed and the slot retains WAL.
            runbook_url: https://github.com/outbox-relay/outbox-relay/blob/main/docs/runbook.md#outboxrelaydown

        - alert: OutboxRelayGone
          expr: |
            max by (cluster, namespace, job, service, database, slot) (max_over_time(outbox_relay_ready[6h]))
            unless count_over_time(max by (cluster, namespace, job, service, database, slot) (outbox_relay_ready)[2m:15s]) > 4
          for: 2m
          labels:
            severity: critical
          annotations:
            summary: Slot {{ $labels.slot }} has no relay
            description: This slot had a relay within the last 6 hours. If it exited with code 3, check for a lost slot.
            runbook_url: https://github.com/outbox-relay/outbox-relay/blob/main/docs/runbook.md#outboxrelaygone

        - alert: OutboxRelayNotReady
          expr: |
            avg_over_time(max by (cluster, namespace, job, service, database, slot) (outbox_relay_ready)[2m:15s]) <= 0.5
          for: 4m
          labels:
            severity: critical
          annotations:
            summary: No relay of slot {{ $labels.slot }} is ready
            description: Events are not being delivered. /readyz and the log give the reason.
            runbook_url: https://github.com/outbox-relay/outbox-relay/blob/main/docs/runbook.md#outboxrelaynotready

        # The term with outbox_relay_ready covers a leader that waits behind a bulk job, and is therefore available but not ready.
        - alert: OutboxRelayDegraded
          expr: |
            (
              avg_over_time(up{job="outbox-relay"}[3m]) <= 0.5
              or avg_over_time(outbox_relay_available[3m]) <= 0.5
              or avg_over_time(outbox_relay_ready[3m]) <= 0.5
                unless ignoring (phase) avg_over_time(outbox_relay_phase{phase="waiting_for_slot"}[3m]) > 0.5
            )
            and on (cluster, namespace, job, service, database) (
              avg_over_time(outbox_relay_ready[3m]) > 0.5 unless on (job, instance) avg_over_time(up[3m]) <= 0.5
            )
          for: 10m
          labels:
            severity: warning
          annotations:
            summary: The relay on {{ $labels.instance }} is down, or neither delivers nor stands by
            description: Another relay with the same labels is ready. This one could not take over from it, or belongs to another deployment.
            runbook_url: https://github.com/outbox-relay/outbox-relay/blob/main/docs/runbook.md#outboxrelaydegraded

        - alert: OutboxRelayLabelsAmbiguous
          expr: |
            count by (cluster, namespace, job, service, database, slot) (min_over_time(outbox_relay_ready[3m]) == 1) > 1
          for: 15m
          labels:
            severity: warning
          annotations:
            summary: Several deployments of slot {{ $labels.slot }} have the same labels
            description: One hides the outages of the others. Give each deployment's targets a service label of its own.
            runbook_url: https://github.com/outbox-relay/outbox-relay/blob/main/docs/runbook.md#outboxrelaylabelsambiguous

        # A process that exits at once is rarely scraped. kube-state-metrics counts its restarts, which are up to 5 minutes apart.
        - alert: OutboxRelayRestarting
          expr: |
            changes(process_start_time_seconds{job="outbox-relay"}[15m]) >= 3
            or changes(kube_pod_container_status_restarts_total{container="outbox-relay"}[20m]) >= 3
          labels:
            severity: critical
          annotations:
            summary: outbox-relay on {{ or $labels.pod $labels.instance }} keeps restarting
            description: It restarted {{ $value }} times recently. Its exit code says whether a restart can help.
            runbook_url: https://github.com/outbox-relay/outbox-relay/blob/main/docs/runbook.md#outboxrelayrestarting

        - alert: OutboxRelaySlotLost
          expr: >-
            max by (cluster, namespace, job, service, database, slot, state) (max_over_time(outbox_relay_slot_state{state="lost"}[10m])) == 1
            or max by (cluster, namespace, job, service, database, slot, state) (min_over_time(outbox_relay_slot_state{state="missing"}[1m])) == 1
          labels:
            severity: critical
          annotations:
            summary: Slot {{ $labels.slot }} is {{ $labels.state }}
            description: Events committed since the slot's last confirmed position are not in Kafka until recovery completes. Writers that delete their rows lose every event until there is a new slot.
            runbook_url: https://github.com/outbox-relay/outbox-relay/blob/main/docs/runbook.md#outboxrelayslotlost

        # -1 means that there is no limit. Past the limit, the value is negative until a checkpoint invalidates the slot.
        - alert: OutboxRelaySlotInDanger
          expr: min by (cluster, namespace, job, service, database, slot) (last_over_time(outbox_relay_slot_safe_wal_bytes[3m]) != -1) < 1073741824
          for: 1m
          labels:
            severity: critical
          annotations:
            summary: Slot {{ $labels.slot }} will be invalidated {{ if gt $value 0.0 }}after {{ $value | humanize1024 }}B more WAL{{ else }}at the next checkpoint{{ end }}
            description: The slot is close to max_slot_wal_keep_size, or past it. At that limit, PostgreSQL removes WAL that the relay still needs.
            runbook_url: https://github.com/outbox-relay/outbox-relay/blob/main/docs/runbook.md#outboxrelayslotindanger

        - alert: OutboxRelayWALRetained
          expr: max by (cluster, namespace, job, service, database, slot) (last_over_time(outbox_relay_slot_retained_bytes[3m])) > 5 * 1073741824
          for: 10m
          labels:
            severity: warning
          annotations:
            summary: PostgreSQL retains {{ $value | humanize1024 }}B of WAL for slot {{ $labels.slot }}
            description: Without max_slot_wal_keep_size, the WAL grows until the disk is full.
            runbook_url: https://github.com/outbox-relay/outbox-relay/blob/main/docs/runbook.md#outboxrelaywalretained

        - alert: OutboxRelayLate
          expr: max by (cluster, namespace, job, service, database, slot) (last_over_time(outbox_relay_oldest_unacked_age_seconds[3m])) > 60
          for: 5m
          labels:
            severity: warning
          annotations:
            summary: Events of slot {{ $labels.slot }} are {{ $value | humanizeDuration }} late
            description: This is the age of the oldest event that Kafka has not acknowledged.
            runbook_url: https://github.com/outbox-relay/outbox-relay/blob/main/docs/runbook.md#outboxrelaylate

        - alert: OutboxRelayBehind
          expr: min by (cluster, namespace, job, service, database, slot) (last_over_time(outbox_relay_confirmed_lag_bytes[3m])) > 1073741824
          for: 15m
          labels:
            severity: warning
          annotations:
            summary: Slot {{ $labels.slot }} is {{ $value | humanize1024 }}B of WAL behind
            description: Replication lag has exceeded 1 GiB for 15 minutes.
            runbook_url: https://github.com/outbox-relay/outbox-relay/blob/main/docs/runbook.md#outboxrelaybehind

        - alert: OutboxRelayPublishFailing
          expr: sum by (cluster, namespace, job, service, database, slot, reason) (increase(outbox_relay_publish_failures_total[5m])) > 0
          for: 10m
          labels:
            severity: warning
          annotations:
            summary: Produce requests are failing for slot {{ $labels.slot }} ({{ $labels.reason }})
            description: The relay retries in order until Kafka acknowledges them.
            runbook_url: https://github.com/outbox-relay/outbox-relay/blob/main/docs/runbook.md#outboxrelaypublishfailing

        # Here and below: increase() misses a counter that is already positive at its first scrape, so a counter that did
        # not exist 15 minutes ago alerts too. A failed scrape also hides a counter. An older sample therefore shows that it
        # existed, unless that scrape succeeded or the relay has restarted since.
        - alert: OutboxRelayDeadLetters
          expr: |
            sum by (cluster, namespace, job, service, database, slot, reason) (
              increase(outbox_relay_dead_letters_total[15m]) > 0
              or last_over_time(outbox_relay_dead_letters_total[3m])
                unless outbox_relay_dead_letters_total offset 15m
                unless (
                  last_over_time(outbox_relay_dead_letters_total[6h] offset 15m)
                  unless on (job, instance) (up offset 15m == 1 or time() - process_start_time_seconds < 900)
                )
            ) > 0
          labels:
            severity: warning
          annotations:
            summary: Events of slot {{ $labels.slot }} go to the dead-letter topic ({{ $labels.reason }})
            description: Consumers do not receive these events. Later events of the same key are still delivered.
            runbook_url: https://github.com/outbox-relay/outbox-relay/blob/main/docs/runbook.md#outboxrelaydeadletters

        # While no relay is scraped, the deployment's last value applies. That of a replaced pod would outlast a redrive.
        - alert: OutboxRelayOpenDeadLetters
          expr: |
            (
              max by (cluster, namespace, job, service, database, slot) (outbox_relay_open_dead_letters)
              or last_over_time((max by (cluster, namespace, job, service, database, slot) (outbox_relay_open_dead_letters))[10m:15s])
            ) > 0
          labels:
            severity: warning
          annotations:
            summary: Slot {{ $labels.slot }} has dead letters that were not resent
            description: Consumers have not received these events. Fix the cause, and run outbox-relay -resend dead-letters, which needs their rows. Until then, the pruner keeps those.
            runbook_url: https://github.com/outbox-relay/outbox-relay/blob/main/docs/runbook.md#outboxrelayopendeadletters

        - alert: OutboxRelaySchemaLost
          expr: |
            sum by (cluster, namespace, job, service, database, slot) (
              increase(outbox_relay_schema_registry_requests_total{result="lost"}[15m]) > 0
              or last_over_time(outbox_relay_schema_registry_requests_total{result="lost"}[3m])
                unless outbox_relay_schema_registry_requests_total{result="lost"} offset 15m
                unless (
                  last_over_time(outbox_relay_schema_registry_requests_total{result="lost"}[6h] offset 15m)
                  unless on (job, instance) (up offset 15m == 1 or time() - process_start_time_seconds < 900)
                )
            ) > 0
          labels:
            severity: critical
          annotations:
            summary: The schema registry lost a schema that slot {{ $labels.slot }} uses
            description: Consumers may be unable to decode records that are already in Kafka.
            runbook_url: https://github.com/outbox-relay/outbox-relay/blob/main/docs/runbook.md#outboxrelayschemalost

        - alert: OutboxRelayReconnecting
          expr: sum by (cluster, namespace, job, service, database, slot, reason) (increase(outbox_relay_reconnects_total[15m])) > 5
          labels:
            severity: warning
          annotations:
            summary: The relay of slot {{ $labels.slot }} keeps reconnecting to PostgreSQL ({{ $labels.reason }})
            description: The connection failed {{ $value | printf "%.0f" }} times in 15 minutes.
            runbook_url: https://github.com/outbox-relay/outbox-relay/blob/main/docs/runbook.md#outboxrelayreconnecting

        - alert: OutboxRelaySlotUnobserved
          expr: |
            max by (cluster, namespace, job, service, database, slot) (last_over_time(outbox_relay_ready[3m]))
            unless max by (cluster, namespace, job, service, database, slot) (last_over_time(outbox_relay_slot_sampled_timestamp_seconds[3m]))
            unless max by (cluster, namespace, job, service, database, slot) (last_over_time(outbox_relay_polling_ready_events[3m]))
          for: 5m
          labels:
            severity: warning
          annotations:
            summary: The state of slot {{ $labels.slot }} cannot be queried
            description: The slot and WAL metrics are missing, so their alerts cannot fire.
            runbook_url: https://github.com/outbox-relay/outbox-relay/blob/main/docs/runbook.md#outboxrelayslotunobserved

        - alert: OutboxRelaySlotCreated
          expr: >-
            last_over_time(outbox_relay_slot_created_total[3m]) > 0
            and on (job, instance) time() - last_over_time(process_start_time_seconds[3m]) < 3600
          labels:
            severity: warning
          annotations:
            summary: The relay on {{ $labels.instance }} created slot {{ $labels.slot }}
            description: Expected after a first start, a mode switch or an automatic recovery. Otherwise events may be missing; run outbox-relay -verify true, which cannot see deleted rows.
            runbook_url: https://github.com/outbox-relay/outbox-relay/blob/main/docs/runbook.md#outboxrelayslotcreated

        - alert: OutboxRelaySlotRecovered
          expr: time() - max by (cluster, namespace, job, service, database, slot) (max_over_time(outbox_relay_last_recovery_timestamp_seconds[1h])) < 3600
          labels:
            severity: warning
          annotations:
            summary: Slot {{ $labels.slot }} needed an automatic recovery
            description: The slot was lost or incomplete, and the relay sends the missing events whose rows are still in the outbox table. Expect a few duplicates.
            runbook_url: https://github.com/outbox-relay/outbox-relay/blob/main/docs/runbook.md#outboxrelayslotrecovered

        - alert: OutboxRelaySlotUnrecoverable
          expr: max by (cluster, namespace, job, service, database, slot) (last_over_time(outbox_relay_slot_recoverable[3m])) == 0
          for: 15m
          labels:
            severity: warning
          annotations:
            summary: Slot {{ $labels.slot }} could not be recovered if it were lost
            description: Events still flow, but a failover or upgrade that loses the slot would stop the relay. If writers always delete their rows, set slot.recover=false.
            runbook_url: https://github.com/outbox-relay/outbox-relay/blob/main/docs/runbook.md#outboxrelayslotunrecoverable

        - alert: OutboxRelayModeSwitchPending
          expr: |
            max by (cluster, namespace, job, service, database, slot) (
              last_over_time(outbox_relay_mode_switch_pending[3m]) unless max_over_time(outbox_relay_ready[3m]) == 0
            ) == 1
          for: 30m
          labels:
            severity: warning
          annotations:
            summary: The relay of slot {{ $labels.slot }} does not run in its configured mode
            description: Events still flow. A mode switch is blocked, or a slot recovery has not returned to the WAL.
            runbook_url: https://github.com/outbox-relay/outbox-relay/blob/main/docs/runbook.md#outboxrelaymodeswitchpending

        - alert: OutboxRelayUpdatesIgnored
          expr: sum by (cluster, namespace, job, service, database, slot) (increase(outbox_relay_ignored_changes_total{operation="update"}[15m])) > 0
          labels:
            severity: warning
          annotations:
            summary: Outbox rows of slot {{ $labels.slot }} are being updated
            description: The outbox is insert-only. UPDATEs are counted but not delivered.
            runbook_url: https://github.com/outbox-relay/outbox-relay/blob/main/docs/runbook.md#outboxrelayupdatesignored

        - alert: OutboxRelayInvalidHeaders
          expr: |
            sum by (cluster, namespace, job, service, database, slot, reason) (
              increase(outbox_relay_invalid_headers_total[15m]) > 0
              or last_over_time(outbox_relay_invalid_headers_total[3m])
                unless outbox_relay_invalid_headers_total offset 15m
                unless (
                  last_over_time(outbox_relay_invalid_headers_total[6h] offset 15m)
                  unless on (job, instance) (up offset 15m == 1 or time() - process_start_time_seconds < 900)
                )
            ) > 0
          labels:
            severity: warning
          annotations:
            summary: Events of slot {{ $labels.slot }} have invalid headers ({{ $labels.reason }})
            description: The events are delivered, but without some or all of the headers in their headers column.
            runbook_url: https://github.com/outbox-relay/outbox-relay/blob/main/docs/runbook.md#outboxrelayinvalidheaders

        - alert: OutboxRelayVacuumHeld
          expr: max by (cluster, namespace, job, service, database, slot) (last_over_time(outbox_relay_slot_catalog_xmin_age[3m])) > 100000000
          for: 10m
          labels:
            severity: warning
          annotations:
            summary: The catalog_xmin of slot {{ $labels.slot }} is {{ $value | humanize }} transactions old
            description: Near two billion, PostgreSQL rejects writes to prevent transaction ID wraparound.
            runbook_url: https://github.com/outbox-relay/outbox-relay/blob/main/docs/runbook.md#outboxrelayvacuumheld

        - alert: OutboxRelayTableBehind
          expr: max by (cluster, namespace, job, service, database, slot) (last_over_time(outbox_relay_polling_ready_events[3m])) > 100000
          for: 15m
          labels:
            severity: warning
          annotations:
            summary: '{{ $value | humanize }} events are waiting in the outbox of {{ $labels.slot }}'
            description: The polling backlog has exceeded 100,000 events for 15 minutes.
            runbook_url: https://github.com/outbox-relay/outbox-relay/blob/main/docs/runbook.md#outboxrelaytablebehind

        - alert: OutboxRelayGapsOpen
          expr: max by (cluster, namespace, job, service, database, slot) (last_over_time(outbox_relay_polling_open_gaps[3m])) > 1000
          for: 10m
          labels:
            severity: warning
          annotations:
            summary: '{{ $value | humanize }} position gaps in the outbox of {{ $labels.slot }} are still open'
            description: A long transaction may still fill them. Its events are delayed, and polling costs more.
            runbook_url: https://github.com/outbox-relay/outbox-relay/blob/main/docs/runbook.md#outboxrelaygapsopen

        - alert: OutboxRelayLeaseTakeovers
          expr: sum by (cluster, namespace, job, service, database, slot) (increase(outbox_relay_lease_takeovers_total[30m])) > 2
          labels:
            severity: warning
          annotations:
            summary: The lease of {{ $labels.slot }} keeps expiring
            description: Each time, the leader was down, frozen or disconnected from PostgreSQL for longer than lease.duration.
            runbook_url: https://github.com/outbox-relay/outbox-relay/blob/main/docs/runbook.md#outboxrelayleasetakeovers

        - alert: OutboxRelayFenced
          expr: sum by (cluster, namespace, job, service, database, slot) (increase(outbox_relay_kafka_fenced_total[15m])) > 3
          labels:
            severity: warning
          annotations:
            summary: The relay of {{ $labels.slot }} is fenced repeatedly
            description: Another deployment probably uses the same transactional.id. No event is lost, but duplicates are possible.
            runbook_url: https://github.com/outbox-relay/outbox-relay/blob/main/docs/runbook.md#outboxrelayfenced

        - alert: OutboxRelayEventsVanish
          expr: |
            sum by (cluster, namespace, job, service, database, slot) (
              increase(outbox_relay_vanished_positions_total[15m]) > 0
              or last_over_time(outbox_relay_vanished_positions_total[3m])
                unless outbox_relay_vanished_positions_total offset 15m
                unless (
                  last_over_time(outbox_relay_vanished_positions_total[6h] offset 15m)
                  unless on (job, instance) (up offset 15m == 1 or time() - process_start_time_seconds < 900)
                )
            ) > 0
          labels:
            severity: critical
          annotations:
            summary: Outbox rows of {{ $labels.slot }} disappear before they are polled
            description: Polling cannot deliver rows that the application or a cleanup job has already deleted. Read the runbook before you change the mode or drop a slot.
            runbook_url: https://github.com/outbox-relay/outbox-relay/blob/main/docs/runbook.md#outboxrelayeventsvanish

    - name: outbox-pruner
      rules:
        - alert: OutboxPrunerStale
          expr: time() - max by (cluster, namespace, job, service, database, table) (last_over_time(outbox_pruner_last_success_timestamp_seconds[3m])) > 3600
          for: 10m
          labels:
            severity: warning
          annotations:
            summary: Nothing has been pruned from {{ $labels.table }} for {{ $value | humanizeDuration }}
            description: The table grows. Nothing is lost.
            runbook_url: https://github.com/outbox-relay/outbox-relay/blob/main/docs/runbook.md#outboxprunerstale

        - alert: OutboxPrunerDown
          expr: |
            min by (cluster, namespace, job, service, database) (avg_over_time(up{job="outbox-pruner"}[5m])) <= 0.5
            or max by (cluster, namespace, job, service, database) (max_over_time(outbox_pruner_build_info[6h]))
              unless count_over_time(max by (cluster, namespace, job, service, database) (outbox_pruner_build_info)[5m:1m]) > 2
          for: 10m
          labels:
            severity: warning
          annotations:
            summary: A pruner is down
            description: It cannot be scraped, or has disappeared within the last 6 hours. The table grows. Nothing is lost.
            runbook_url: https://github.com/outbox-relay/outbox-relay/blob/main/docs/runbook.md#outboxprunerdown

        # A pruner with -once is not scraped, so the relay and kube-state-metrics report on it. 26 hours suit a daily schedule.
        - alert: OutboxPrunerOverdue
          expr: |
            time() - max by (cluster, namespace, job, service, database, slot) (max_over_time(outbox_relay_pruner_last_pass_timestamp_seconds[15m])) > 26 * 3600
            or time() - max by (cluster, namespace, cronjob) (
              last_over_time(kube_cronjob_status_last_successful_time{cronjob=~".*outbox-pruner.*"}[3m])
              or last_over_time(kube_cronjob_created{cronjob=~".*outbox-pruner.*"}[3m])
            ) > 26 * 3600
          for: 15m
          labels:
            severity: warning
          annotations:
            summary: The pruner of {{ or $labels.cronjob $labels.slot }} has not run for {{ $value | humanizeDuration }}
            description: Its CronJob, timer or service is stopped or failing. The table grows. Nothing is lost.
            runbook_url: https://github.com/outbox-relay/outbox-relay/blob/main/docs/runbook.md#outboxpruneroverdue

        - alert: OutboxPrunerFailing
          expr: sum by (cluster, namespace, job, service, database, reason) (increase(outbox_pruner_failures_total[30m])) > 3
          labels:
            severity: warning
          annotations:
            summary: Pruner passes are failing ({{ $labels.reason }})
            description: More than three passes failed in 30 minutes. Only rows with proof of delivery were deleted.
            runbook_url: https://github.com/outbox-relay/outbox-relay/blob/main/docs/runbook.md#outboxprunerfailing

        - alert: OutboxPrunerRowsUnproven
          expr: max by (cluster, namespace, job, service, database, table) (last_over_time(outbox_pruner_unproven_rows[3m])) > 0
          for: 6h
          labels:
            severity: warning
          annotations:
            summary: Old rows of {{ $labels.table }} have no proof of delivery
            description: The pruner keeps them until an operator confirms that they were delivered.
            runbook_url: https://github.com/outbox-relay/outbox-relay/blob/main/docs/runbook.md#outboxprunerrowsunproven

        - alert: OutboxPrunerSlotUnnamed
          expr: max by (cluster, namespace, job, service, database, table) (last_over_time(outbox_pruner_unnamed_slots[3m])) > 0
          for: 15m
          labels:
            severity: warning
          annotations:
            summary: A slot or relay that the pruner does not list reads {{ $labels.table }}
            description: Either the pruner keeps expired rows for a relay that is down or retired, or a slot is missing from its -slot.name. outbox-pruner -check names it.
            runbook_url: https://github.com/outbox-relay/outbox-relay/blob/main/docs/runbook.md#outboxprunerslotunnamed
