# promtool test rules deploy/prometheus/alerts_test.yml. For each alert: the trouble that it is for, and beside it
# what looks alike and must stay quiet.
rule_files: [alerts.yml]
evaluation_interval: 1m

tests:
  - name: a relay that does its work beside a spare
    interval: 1m
    input_series:
      - { series: 'up{job="outbox-relay", instance="a"}', values: "1x60" }
      - { series: 'up{job="outbox-relay", instance="b"}', values: "1x60" }
      - { series: 'process_start_time_seconds{job="outbox-relay", instance="a"}', values: "1000x60" }
      - { series: 'process_start_time_seconds{job="outbox-relay", instance="b"}', values: "1000x30 2000x30" }
      - { series: 'outbox_relay_ready{job="outbox-relay", instance="a", slot="s"}', values: "1x60" }
      - { series: 'outbox_relay_ready{job="outbox-relay", instance="b", slot="s"}', values: "0x60" }
      - { series: 'outbox_relay_phase{job="outbox-relay", instance="b", slot="s", phase="waiting_for_slot"}', values: "1x60" }
      - { series: 'outbox_relay_slot_state{instance="a", slot="s", state="lost"}', values: "0x60" }
      - { series: 'outbox_relay_slot_state{instance="a", slot="s", state="missing"}', values: "1 0x59" }
      - { series: 'outbox_relay_slot_safe_wal_bytes{instance="a", slot="s"}', values: "-1x60" }
      - { series: 'outbox_relay_slot_retained_bytes{instance="a", slot="s"}', values: "16777216x60" }
      - { series: 'outbox_relay_slot_sampled_timestamp_seconds{job="outbox-relay", instance="a", slot="s"}', values: "1+60x60" }
      - { series: 'outbox_relay_slot_created_total{job="outbox-relay", instance="a", slot="s"}', values: "0x60" }
      - { series: 'outbox_relay_slot_catalog_xmin_age{instance="a", slot="s"}', values: "1000x60" }
      - { series: 'outbox_relay_oldest_unacked_age_seconds{instance="a", slot="s"}', values: "0.2x60" }
      - { series: 'outbox_relay_confirmed_lag_bytes{instance="a", slot="s"}', values: "4096x60" }
      - { series: 'outbox_relay_publish_failures_total{instance="a", slot="s", reason="NOT_LEADER_OR_FOLLOWER"}', values: "0x20 3x40" }
      - { series: 'outbox_relay_reconnects_total{instance="a", slot="s", reason="admin_shutdown"}', values: "0x20 2x40" }
      - { series: 'outbox_relay_ignored_changes_total{instance="a", slot="s", operation="update"}', values: "0x60" }
      - { series: 'outbox_relay_ignored_changes_total{instance="a", slot="s", operation="delete"}', values: "0+100x60" }
    alert_rule_test: &all_quiet
      - { eval_time: 30m, alertname: OutboxRelayDown }
      - { eval_time: 30m, alertname: OutboxRelayGone }
      - { eval_time: 30m, alertname: OutboxRelayNotReady }
      - { eval_time: 30m, alertname: OutboxRelayDegraded }
      - { eval_time: 30m, alertname: OutboxRelayLabelsAmbiguous }
      - { eval_time: 35m, alertname: OutboxRelayRestarting }
      - { eval_time: 1m, alertname: OutboxRelaySlotLost }
      - { eval_time: 30m, alertname: OutboxRelaySlotLost }
      - { eval_time: 30m, alertname: OutboxRelaySlotInDanger }
      - { eval_time: 30m, alertname: OutboxRelayWALRetained }
      - { eval_time: 30m, alertname: OutboxRelayLate }
      - { eval_time: 30m, alertname: OutboxRelayBehind }
      - { eval_time: 30m, alertname: OutboxRelayPublishFailing }
      - { eval_time: 30m, alertname: OutboxRelayReconnecting }
      - { eval_time: 30m, alertname: OutboxRelaySlotUnobserved }
      - { eval_time: 30m, alertname: OutboxRelaySlotCreated }
      - { eval_time: 30m, alertname: OutboxRelayUpdatesIgnored }
      - { eval_time: 30m, alertname: OutboxRelayVacuumHeld }

  - name: a table that is polled, with a burst of events, a long transaction and one relay that was killed
    interval: 1m
    input_series:
      - { series: 'outbox_relay_polling_ready_events{instance="a", slot="s"}', values: "50x15 200000x10 50x35" }
      - { series: 'outbox_relay_polling_open_gaps{instance="a", slot="s"}', values: "0x22 2000x5 3x33" }
      - { series: 'outbox_relay_lease_takeovers_total{instance="a", slot="s"}', values: "0x20 1x40" }
      - { series: 'outbox_relay_vanished_positions_total{instance="a", slot="s"}', values: "0x60" }
    alert_rule_test:
      - { eval_time: 25m, alertname: OutboxRelayTableBehind }
      - { eval_time: 27m, alertname: OutboxRelayGapsOpen }
      - { eval_time: 30m, alertname: OutboxRelayLeaseTakeovers }
      - { eval_time: 30m, alertname: OutboxRelayEventsVanish }

  - name: one fencing after a takeover, and two deployments with one transactional id
    interval: 1m
    input_series:
      - { series: 'outbox_relay_kafka_fenced_total{instance="a", slot="takeover"}', values: "0x20 1x40" }
      - { series: 'outbox_relay_kafka_fenced_total{instance="b", slot="s"}', values: "0x20 0+2x40" }
    alert_rule_test:
      - { eval_time: 15m, alertname: OutboxRelayFenced }
      - eval_time: 30m
        alertname: OutboxRelayFenced
        exp_alerts:
          - exp_labels: { severity: warning, slot: s }
            exp_annotations:
              summary: The relay of s is fenced repeatedly
              description: Another deployment probably uses the same transactional.id. No event is lost, but duplicates are possible.
              runbook_url: https://github.com/outbox-relay/outbox-relay/blob/main/docs/runbook.md#outboxrelayfenced

  - name: the only relay is dead
    interval: 1m
    input_series:
      - { series: 'up{job="outbox-relay", instance="a"}', values: "1x10 0x20" }
      - { series: 'outbox_relay_ready{job="outbox-relay", instance="a", slot="s"}', values: "1x10 stale" }
    alert_rule_test:
      - { eval_time: 12m, alertname: OutboxRelayDown }
      - eval_time: 14m
        alertname: OutboxRelayDown
        exp_alerts:
          - exp_labels: { severity: critical, job: outbox-relay }
            exp_annotations: &down
              summary: No outbox-relay can be scraped
              description: If no relay is running, events are delayed and the slot retains WAL.
              runbook_url: https://github.com/outbox-relay/outbox-relay/blob/main/docs/runbook.md#outboxrelaydown

  - name: no relay was ever there
    interval: 1m
    input_series:
      - { series: 'up{job="other", instance="a"}', values: "1x10" }
    alert_rule_test:
      - eval_time: 5m
        alertname: OutboxRelayDown
        exp_alerts:
          - exp_labels: { severity: critical, job: outbox-relay }
            exp_annotations: *down

  - name: one of two slots has lost its relay
    interval: 1m
    input_series:
      - { series: 'outbox_relay_ready{instance="a", slot="s"}', values: "1x60" }
      - { series: 'outbox_relay_ready{instance="b", slot="t"}', values: "1x10 stale" }
    alert_rule_test:
      - eval_time: 14m
        alertname: OutboxRelayGone
        exp_alerts:
          - exp_labels: { severity: critical, slot: t }
            exp_annotations:
              summary: Slot t has no relay
              description: This slot had a relay within the last 6 hours. If it exited with code 3, check for a lost slot.
              runbook_url: https://github.com/outbox-relay/outbox-relay/blob/main/docs/runbook.md#outboxrelaygone

  - name: Kafka is away
    interval: 1m
    input_series:
      - { series: 'outbox_relay_ready{instance="a", slot="s"}', values: "1x10 0x20" }
      - { series: 'outbox_relay_ready{instance="b", slot="s"}', values: "0x30" }
      - { series: 'outbox_relay_oldest_unacked_age_seconds{instance="a", slot="s"}', values: "0x10 60+60x20" }
      - { series: 'outbox_relay_oldest_unacked_age_seconds{instance="b", slot="s"}', values: "0x30" }
      - { series: 'outbox_relay_publish_failures_total{instance="a", slot="s", reason="NOT_LEADER_OR_FOLLOWER"}', values: "0x10 0+4x20" }
    alert_rule_test:
      - { eval_time: 14m, alertname: OutboxRelayNotReady }
      - eval_time: 17m
        alertname: OutboxRelayNotReady
        exp_alerts:
          - exp_labels: { severity: critical, slot: s }
            exp_annotations:
              summary: No relay of slot s is ready
              description: Events are not being delivered. /readyz and the log give the reason.
              runbook_url: https://github.com/outbox-relay/outbox-relay/blob/main/docs/runbook.md#outboxrelaynotready
      - { eval_time: 14m, alertname: OutboxRelayLate }
      - eval_time: 20m
        alertname: OutboxRelayLate
        exp_alerts:
          - exp_labels: { severity: warning, slot: s }
            exp_annotations:
              summary: Events of slot s are 10m 0s late
              description: This is the age of the oldest event that Kafka has not acknowledged.
              runbook_url: https://github.com/outbox-relay/outbox-relay/blob/main/docs/runbook.md#outboxrelaylate
      - eval_time: 25m
        alertname: OutboxRelayPublishFailing
        exp_alerts:
          - exp_labels: { severity: warning, slot: s, reason: NOT_LEADER_OR_FOLLOWER }
            exp_annotations:
              summary: Produce requests are failing for slot s (NOT_LEADER_OR_FOLLOWER)
              description: The relay retries in order until Kafka acknowledges them.
              runbook_url: https://github.com/outbox-relay/outbox-relay/blob/main/docs/runbook.md#outboxrelaypublishfailing

  - name: a relay that ends with an exit code again and again
    interval: 1m
    input_series:
      - { series: 'process_start_time_seconds{job="outbox-relay", instance="a"}', values: "1000 1060 1120 1180 1240 1240x20" }
    alert_rule_test:
      - eval_time: 4m
        alertname: OutboxRelayRestarting
        exp_alerts:
          - exp_labels: { severity: critical, job: outbox-relay, instance: a }
            exp_annotations:
              summary: outbox-relay on a keeps restarting
              description: It restarted 4 times recently. Its exit code says whether a restart can help.
              runbook_url: https://github.com/outbox-relay/outbox-relay/blob/main/docs/runbook.md#outboxrelayrestarting

  - name: the slot is invalidated, and the relay ends soon after
    interval: 15s
    input_series:
      - { series: 'outbox_relay_slot_state{instance="a", slot="s", state="lost"}', values: "0x4 1 stale" }
      - { series: 'outbox_relay_slot_state{instance="b", slot="t", state="missing"}', values: "0x4 1x8" }
    alert_rule_test:
      - eval_time: 3m
        alertname: OutboxRelaySlotLost
        exp_alerts:
          - exp_labels: { severity: critical, slot: s, state: lost }
            exp_annotations:
              summary: Slot s is lost
              description: &lost Events committed since the slot's last confirmed position are not in Kafka until recovery completes. Writers that delete their rows lose every event until there is a new slot.
              runbook_url: &lost_page https://github.com/outbox-relay/outbox-relay/blob/main/docs/runbook.md#outboxrelayslotlost
          - exp_labels: { severity: critical, slot: t, state: missing }
            exp_annotations: { summary: Slot t is missing, description: *lost, runbook_url: *lost_page }

  - name: WAL piles up, with a limit and without
    interval: 1m
    input_series:
      - { series: 'outbox_relay_slot_safe_wal_bytes{instance="a", slot="limited"}', values: "536870912x30" }
      - { series: 'outbox_relay_slot_safe_wal_bytes{instance="b", slot="unlimited"}', values: "-1x30" }
      - { series: 'outbox_relay_slot_retained_bytes{instance="a", slot="limited"}', values: "3221225472x30" }
      - { series: 'outbox_relay_slot_retained_bytes{instance="b", slot="unlimited"}', values: "6442450944x30" }
      - { series: 'outbox_relay_confirmed_lag_bytes{instance="b", slot="unlimited"}', values: "2147483648x30" }
    alert_rule_test:
      - eval_time: 5m
        alertname: OutboxRelaySlotInDanger
        exp_alerts:
          - exp_labels: { severity: critical, slot: limited }
            exp_annotations:
              summary: Slot limited will be invalidated after 512MiB more WAL
              description: &danger The slot is close to max_slot_wal_keep_size, or past it. At that limit, PostgreSQL removes WAL that the relay still needs.
              runbook_url: &danger_page https://github.com/outbox-relay/outbox-relay/blob/main/docs/runbook.md#outboxrelayslotindanger
      - eval_time: 15m
        alertname: OutboxRelayWALRetained
        exp_alerts:
          - exp_labels: { severity: warning, slot: unlimited }
            exp_annotations:
              summary: PostgreSQL retains 6GiB of WAL for slot unlimited
              description: Without max_slot_wal_keep_size, the WAL grows until the disk is full.
              runbook_url: https://github.com/outbox-relay/outbox-relay/blob/main/docs/runbook.md#outboxrelaywalretained
      - { eval_time: 10m, alertname: OutboxRelayBehind }
      - eval_time: 20m
        alertname: OutboxRelayBehind
        exp_alerts:
          - exp_labels: { severity: warning, slot: unlimited }
            exp_annotations:
              summary: Slot unlimited is 2GiB of WAL behind
              description: Replication lag has exceeded 1 GiB for 15 minutes.
              runbook_url: https://github.com/outbox-relay/outbox-relay/blob/main/docs/runbook.md#outboxrelaybehind

  - name: a slot passes its limit, and no checkpoint has invalidated it yet
    interval: 1m
    input_series:
      - { series: 'outbox_relay_slot_safe_wal_bytes{instance="a", slot="s"}', values: "1048576x4 -33554432x20" }
    alert_rule_test:
      - eval_time: 15m
        alertname: OutboxRelaySlotInDanger
        exp_alerts:
          - exp_labels: { severity: critical, slot: s }
            exp_annotations: { summary: Slot s will be invalidated at the next checkpoint, description: *danger, runbook_url: *danger_page }

  - name: an event that no broker takes
    interval: 1m
    input_series:
      - { series: 'outbox_relay_dead_letters_total{instance="a", slot="s", reason="MESSAGE_TOO_LARGE"}', values: "_x20 1x40" }
      - { series: 'outbox_relay_dead_letters_total{instance="a", slot="s", reason="INVALID_RECORD"}', values: "3x60" }
    alert_rule_test:
      - { eval_time: 19m, alertname: OutboxRelayDeadLetters }
      - { eval_time: 40m, alertname: OutboxRelayDeadLetters }
      - eval_time: 25m
        alertname: OutboxRelayDeadLetters
        exp_alerts:
          - exp_labels: { severity: warning, slot: s, reason: MESSAGE_TOO_LARGE }
            exp_annotations:
              summary: Events of slot s go to the dead-letter topic (MESSAGE_TOO_LARGE)
              description: Consumers do not receive these events. Later events of the same key are still delivered.
              runbook_url: https://github.com/outbox-relay/outbox-relay/blob/main/docs/runbook.md#outboxrelaydeadletters

  - name: the schema registry loses a schema
    interval: 1m
    input_series:
      - { series: 'outbox_relay_schema_registry_requests_total{slot="s", result="lost"}', values: "_x10 1x40" }
      - { series: 'outbox_relay_schema_registry_requests_total{slot="s", result="registered"}', values: "0+1x50" }
    alert_rule_test:
      - { eval_time: 9m, alertname: OutboxRelaySchemaLost }
      - eval_time: 15m
        alertname: OutboxRelaySchemaLost
        exp_alerts:
          - exp_labels: { severity: critical, slot: s }
            exp_annotations:
              summary: The schema registry lost a schema that slot s uses
              description: Consumers may be unable to decode records that are already in Kafka.
              runbook_url: https://github.com/outbox-relay/outbox-relay/blob/main/docs/runbook.md#outboxrelayschemalost

  - name: the connection to PostgreSQL breaks every minute
    interval: 1m
    input_series:
      - { series: 'outbox_relay_reconnects_total{instance="a", slot="s", reason="network"}', values: "0+1x30" }
    alert_rule_test:
      - eval_time: 20m
        alertname: OutboxRelayReconnecting
        exp_alerts:
          - exp_labels: { severity: warning, slot: s, reason: network }
            exp_annotations:
              summary: The relay of slot s keeps reconnecting to PostgreSQL (network)
              description: The connection failed 15 times in 15 minutes.
              runbook_url: https://github.com/outbox-relay/outbox-relay/blob/main/docs/runbook.md#outboxrelayreconnecting

  - name: the catalog cannot be read
    interval: 1m
    input_series:
      - { series: 'outbox_relay_ready{instance="a", slot="s"}', values: "1x30" }
      - { series: 'outbox_relay_slot_sampled_timestamp_seconds{instance="a", slot="s"}', values: "1x5 stale" }
    alert_rule_test:
      - { eval_time: 5m, alertname: OutboxRelaySlotUnobserved }
      - eval_time: 15m
        alertname: OutboxRelaySlotUnobserved
        exp_alerts:
          - exp_labels: { severity: warning, slot: s }
            exp_annotations:
              summary: The state of slot s cannot be queried
              description: The slot and WAL metrics are missing, so their alerts cannot fire.
              runbook_url: https://github.com/outbox-relay/outbox-relay/blob/main/docs/runbook.md#outboxrelayslotunobserved

  - name: a slot was made at the start, and an hour passes
    interval: 1m
    input_series:
      - { series: 'process_start_time_seconds{job="outbox-relay", instance="a"}', values: "0x90" }
      - { series: 'outbox_relay_slot_created_total{job="outbox-relay", instance="a", slot="s"}', values: "1x90" }
    alert_rule_test:
      - eval_time: 5m
        alertname: OutboxRelaySlotCreated
        exp_alerts:
          - exp_labels: { severity: warning, job: outbox-relay, instance: a, slot: s }
            exp_annotations:
              summary: The relay on a created slot s
              description: Expected after a first start, a mode switch or an automatic recovery. Otherwise events may be missing; run outbox-relay -verify true, which cannot see deleted rows.
              runbook_url: https://github.com/outbox-relay/outbox-relay/blob/main/docs/runbook.md#outboxrelayslotcreated
      - { eval_time: 70m, alertname: OutboxRelaySlotCreated }

  - name: a relay recovers its slot at startup, and is restarted soon after
    interval: 1m
    input_series:
      - { series: 'outbox_relay_last_recovery_timestamp_seconds{instance="a", slot="s"}', values: "_x10 600x5" }
    alert_rule_test:
      - { eval_time: 5m, alertname: OutboxRelaySlotRecovered }
      - eval_time: 40m
        alertname: OutboxRelaySlotRecovered
        exp_alerts:
          - exp_labels: { severity: warning, slot: s }
            exp_annotations:
              summary: Slot s needed an automatic recovery
              description: The slot was lost or incomplete, and the relay sends the missing events whose rows are still in the outbox table. Expect a few duplicates.
              runbook_url: https://github.com/outbox-relay/outbox-relay/blob/main/docs/runbook.md#outboxrelayslotrecovered
      - { eval_time: 71m, alertname: OutboxRelaySlotRecovered }

  - name: somebody updates the outbox
    interval: 1m
    input_series:
      - { series: 'outbox_relay_ignored_changes_total{instance="a", slot="s", operation="update"}', values: "0x10 1x40" }
    alert_rule_test:
      - eval_time: 15m
        alertname: OutboxRelayUpdatesIgnored
        exp_alerts:
          - exp_labels: { severity: warning, slot: s }
            exp_annotations:
              summary: Outbox rows of slot s are being updated
              description: The outbox is insert-only. UPDATEs are counted but not delivered.
              runbook_url: https://github.com/outbox-relay/outbox-relay/blob/main/docs/runbook.md#outboxrelayupdatesignored
      - { eval_time: 40m, alertname: OutboxRelayUpdatesIgnored }

  - name: one event has invalid headers, and later another
    interval: 1m
    input_series:
      - { series: 'outbox_relay_invalid_headers_total{instance="a", slot="s", reason="not_object"}', values: "_x10 1x35 2x20" }
    alert_rule_test:
      - eval_time: 15m
        alertname: OutboxRelayInvalidHeaders
        exp_alerts:
          - exp_labels: { severity: warning, slot: s, reason: not_object }
            exp_annotations:
              summary: Events of slot s have invalid headers (not_object)
              description: The events are delivered, but without some or all of the headers in their headers column.
              runbook_url: https://github.com/outbox-relay/outbox-relay/blob/main/docs/runbook.md#outboxrelayinvalidheaders
      - { eval_time: 40m, alertname: OutboxRelayInvalidHeaders }
      - eval_time: 50m
        alertname: OutboxRelayInvalidHeaders
        exp_alerts:
          - exp_labels: { severity: warning, slot: s, reason: not_object }
            exp_annotations:
              summary: Events of slot s have invalid headers (not_object)
              description: The events are delivered, but without some or all of the headers in their headers column.
              runbook_url: https://github.com/outbox-relay/outbox-relay/blob/main/docs/runbook.md#outboxrelayinvalidheaders

  - name: one slot has no checkpoint for a moment, and another stays unrecoverable
    interval: 1m
    input_series:
      - { series: 'outbox_relay_slot_recoverable{instance="a", slot="starting"}', values: "0x3 1x40" }
      - { series: 'outbox_relay_slot_recoverable{instance="b", slot="s"}', values: "1x10 0x30" }
    alert_rule_test:
      - { eval_time: 20m, alertname: OutboxRelaySlotUnrecoverable }
      - eval_time: 30m
        alertname: OutboxRelaySlotUnrecoverable
        exp_alerts:
          - exp_labels: { severity: warning, slot: s }
            exp_annotations:
              summary: Slot s could not be recovered if it were lost
              description: Events still flow, but a failover or upgrade that loses the slot would stop the relay. If writers always delete their rows, set slot.recover=false.
              runbook_url: https://github.com/outbox-relay/outbox-relay/blob/main/docs/runbook.md#outboxrelayslotunrecoverable

  - name: vacuum is held back
    interval: 1m
    input_series:
      - { series: 'outbox_relay_slot_catalog_xmin_age{instance="a", slot="s"}', values: "150000000x30" }
    alert_rule_test:
      - eval_time: 15m
        alertname: OutboxRelayVacuumHeld
        exp_alerts:
          - exp_labels: { severity: warning, slot: s }
            exp_annotations:
              summary: The catalog_xmin of slot s is 150M transactions old
              description: Near two billion, PostgreSQL rejects writes to prevent transaction ID wraparound.
              runbook_url: https://github.com/outbox-relay/outbox-relay/blob/main/docs/runbook.md#outboxrelayvacuumheld

  - name: a table that is polled, and one that is not
    interval: 1m
    input_series:
      - { series: 'outbox_relay_ready{instance="a", slot="s"}', values: "1x60" }
      - { series: 'outbox_relay_polling_ready_events{instance="a", slot="s"}', values: "200000x60" }
      - { series: 'outbox_relay_polling_open_gaps{instance="a", slot="s"}', values: "2000x60" }
      - { series: 'outbox_relay_lease_takeovers_total{instance="a", slot="s"}', values: "0+1x60" }
      - { series: 'outbox_relay_vanished_positions_total{instance="a", slot="s"}', values: "_x20 10x40" }
    alert_rule_test:
      - { eval_time: 30m, alertname: OutboxRelaySlotUnobserved }
      - eval_time: 30m
        alertname: OutboxRelayTableBehind
        exp_alerts:
          - exp_labels: { severity: warning, slot: s }
            exp_annotations:
              summary: 200k events are waiting in the outbox of s
              description: The polling backlog has exceeded 100,000 events for 15 minutes.
              runbook_url: https://github.com/outbox-relay/outbox-relay/blob/main/docs/runbook.md#outboxrelaytablebehind
      - eval_time: 30m
        alertname: OutboxRelayGapsOpen
        exp_alerts:
          - exp_labels: { severity: warning, slot: s }
            exp_annotations:
              summary: 2k position gaps in the outbox of s are still open
              description: A long transaction may still fill them. Its events are delayed, and polling costs more.
              runbook_url: https://github.com/outbox-relay/outbox-relay/blob/main/docs/runbook.md#outboxrelaygapsopen
      - eval_time: 30m
        alertname: OutboxRelayLeaseTakeovers
        exp_alerts:
          - exp_labels: { severity: warning, slot: s }
            exp_annotations:
              summary: The lease of s keeps expiring
              description: Each time, the leader was down, frozen or disconnected from PostgreSQL for longer than lease.duration.
              runbook_url: https://github.com/outbox-relay/outbox-relay/blob/main/docs/runbook.md#outboxrelayleasetakeovers
      - eval_time: 30m
        alertname: OutboxRelayEventsVanish
        exp_alerts:
          - exp_labels: { severity: critical, slot: s }
            exp_annotations:
              summary: Outbox rows of s disappear before they are polled
              description: Polling cannot deliver rows that the application or a cleanup job has already deleted. Read the runbook before you change the mode or drop a slot.
              runbook_url: https://github.com/outbox-relay/outbox-relay/blob/main/docs/runbook.md#outboxrelayeventsvanish

  - name: a pruner that has its troubles with one table, and none with another
    interval: 1m
    input_series:
      - { series: 'outbox_pruner_last_success_timestamp_seconds{table="public.outbox"}', values: "0x400" }
      - { series: 'outbox_pruner_last_success_timestamp_seconds{table="public.fine"}', values: "0+60x400" }
      - { series: 'outbox_pruner_failures_total{reason="slot"}', values: "0+1x400" }
      - { series: 'outbox_pruner_failures_total{reason="lock"}', values: "0x10 2x390" }
      - { series: 'outbox_pruner_unnamed_slots{table="public.outbox"}', values: "1x400" }
      - { series: 'outbox_pruner_unproven_rows{table="public.outbox"}', values: "7x400" }
      - { series: 'outbox_pruner_unproven_rows{table="public.fine"}', values: "7x60 0x340" }
    alert_rule_test:
      - { eval_time: 1h, alertname: OutboxPrunerStale }
      - eval_time: 2h
        alertname: OutboxPrunerStale
        exp_alerts:
          - exp_labels: { severity: warning, table: public.outbox }
            exp_annotations:
              summary: Nothing has been pruned from public.outbox for 2h 0m 0s
              description: The table grows. Nothing is lost.
              runbook_url: https://github.com/outbox-relay/outbox-relay/blob/main/docs/runbook.md#outboxprunerstale
      - { eval_time: 2m, alertname: OutboxPrunerFailing }
      - eval_time: 35m
        alertname: OutboxPrunerFailing
        exp_alerts:
          - exp_labels: { severity: warning, reason: slot }
            exp_annotations:
              summary: Pruner passes are failing (slot)
              description: More than three passes failed in 30 minutes. Only rows with proof of delivery were deleted.
              runbook_url: https://github.com/outbox-relay/outbox-relay/blob/main/docs/runbook.md#outboxprunerfailing
      - { eval_time: 5h, alertname: OutboxPrunerRowsUnproven }
      - eval_time: 370m
        alertname: OutboxPrunerRowsUnproven
        exp_alerts:
          - exp_labels: { severity: warning, table: public.outbox }
            exp_annotations:
              summary: Old rows of public.outbox have no proof of delivery
              description: The pruner keeps them until an operator confirms that they were delivered.
              runbook_url: https://github.com/outbox-relay/outbox-relay/blob/main/docs/runbook.md#outboxprunerrowsunproven
      - { eval_time: 10m, alertname: OutboxPrunerSlotUnnamed }
      - eval_time: 20m
        alertname: OutboxPrunerSlotUnnamed
        exp_alerts:
          - exp_labels: { severity: warning, table: public.outbox }
            exp_annotations:
              summary: A slot or relay that the pruner does not list reads public.outbox
              description: Either the pruner keeps expired rows for a relay that is down or retired, or a slot is missing from its -slot.name. outbox-pruner -check names it.
              runbook_url: https://github.com/outbox-relay/outbox-relay/blob/main/docs/runbook.md#outboxprunerslotunnamed

  - name: one failed scrape, and half an hour of them, long after the counters rose
    interval: 1m
    input_series:
      - { series: 'up{job="outbox-relay", instance="a"}', values: "1x24 0 1x9 0x29 1x24" }
      - { series: 'process_start_time_seconds{job="outbox-relay", instance="a"}', values: "-9000x24 stale -9000x9 stale _x29 -9000x24" }
      - { series: 'outbox_relay_dead_letters_total{reason="INVALID_RECORD", job="outbox-relay", instance="a", slot="a"}', values: "1x24 stale 1x9 stale _x29 1x24" }
      - { series: 'outbox_relay_schema_registry_requests_total{result="lost", job="outbox-relay", instance="a", slot="a"}', values: "1x24 stale 1x9 stale _x29 1x24" }
      - { series: 'outbox_relay_invalid_headers_total{reason="too_many", job="outbox-relay", instance="a", slot="a"}', values: "1x24 stale 1x9 stale _x29 1x24" }
      - { series: 'outbox_relay_vanished_positions_total{job="outbox-relay", instance="a", slot="a"}', values: "1x24 stale 1x9 stale _x29 1x24" }
    promql_expr_test:
      - eval_time: 90m
        expr: count by (alertname) (count_over_time(ALERTS{alertname=~"OutboxRelay(DeadLetters|SchemaLost|InvalidHeaders|EventsVanish)"}[70m]))
        exp_samples: []

  - name: one failed scrape raises no other alert
    interval: 1m
    input_series:
      - { series: 'up{job="outbox-relay", instance="a"}', values: "1x19 0 1x24" }
      - { series: 'process_start_time_seconds{job="outbox-relay", instance="a"}', values: "-9000x19 stale -9000x24" }
      - { series: 'outbox_relay_ready{job="outbox-relay", instance="a", slot="a"}', values: "1x19 stale 1x24" }
      - { series: 'outbox_relay_slot_sampled_timestamp_seconds{job="outbox-relay", instance="a", slot="a"}', values: "1x19 stale 1x24" }
      - { series: 'outbox_relay_slot_recoverable{job="outbox-relay", instance="a", slot="a"}', values: "1x19 stale 1x24" }
      - { series: 'outbox_relay_slot_created_total{job="outbox-relay", instance="a", slot="a"}', values: "1x19 stale 1x24" }
      - { series: 'outbox_relay_reconnects_total{reason="network", job="outbox-relay", instance="a", slot="a"}', values: "9x19 stale 9x24" }
      - { series: 'outbox_relay_publish_failures_total{reason="network", job="outbox-relay", instance="a", slot="a"}', values: "9x19 stale 9x24" }
      - { series: 'outbox_relay_ignored_changes_total{operation="update", job="outbox-relay", instance="a", slot="a"}', values: "9x19 stale 9x24" }
      - { series: 'outbox_relay_lease_takeovers_total{job="outbox-relay", instance="a", slot="a"}', values: "9x19 stale 9x24" }
      - { series: 'outbox_relay_kafka_fenced_total{job="outbox-relay", instance="a", slot="a"}', values: "9x19 stale 9x24" }
    promql_expr_test:
      - eval_time: 45m
        expr: count by (alertname) (count_over_time(ALERTS{alertstate="firing"}[45m]))
        exp_samples: []

  - name: a failed scrape does not resolve a new alert, which would then notify again
    interval: 1m
    input_series:
      - { series: 'up{job="outbox-relay", instance="a"}', values: "1x7 0 1x1" }
      - { series: 'process_start_time_seconds{job="outbox-relay", instance="a"}', values: "0x7 stale 0x1" }
      - { series: 'outbox_relay_dead_letters_total{reason="INVALID_RECORD", job="outbox-relay", instance="a", slot="a"}', values: "_x5 1x2 stale 1x1" }
      - { series: 'outbox_relay_schema_registry_requests_total{result="lost", job="outbox-relay", instance="a", slot="a"}', values: "_x5 1x2 stale 1x1" }
      - { series: 'outbox_relay_invalid_headers_total{reason="too_many", job="outbox-relay", instance="a", slot="a"}', values: "_x5 1x2 stale 1x1" }
      - { series: 'outbox_relay_vanished_positions_total{job="outbox-relay", instance="a", slot="a"}', values: "_x5 1x2 stale 1x1" }
      - { series: 'outbox_relay_slot_created_total{job="outbox-relay", instance="a", slot="a"}', values: "1x7 stale 1x1" }
    promql_expr_test:
      - eval_time: 8m
        expr: count(ALERTS{alertstate="firing"})
        exp_samples: [{ labels: "{}", value: 5 }]

  - name: a restarted relay counts as much as its predecessor, at its first scrape or half an hour later
    interval: 1m
    input_series:
      - { series: 'up{job="outbox-relay", instance="a"}', values: "1x19 0x29 1x9" }
      - { series: 'process_start_time_seconds{job="outbox-relay", instance="a"}', values: "-9000x19 stale _x29 3000x9" }
      - { series: 'outbox_relay_dead_letters_total{reason="INVALID_RECORD", job="outbox-relay", instance="a", slot="a"}', values: "1x19 stale _x29 1x9" }
      - { series: 'outbox_relay_schema_registry_requests_total{result="lost", job="outbox-relay", instance="a", slot="a"}', values: "1x19 stale _x29 1x9" }
      - { series: 'outbox_relay_invalid_headers_total{reason="too_many", job="outbox-relay", instance="a", slot="a"}', values: "1x19 stale _x29 1x9" }
      - { series: 'outbox_relay_vanished_positions_total{job="outbox-relay", instance="a", slot="a"}', values: "1x19 stale _x29 1x9" }
      - { series: 'up{job="outbox-relay", instance="b"}', values: "1x59" }
      - { series: 'process_start_time_seconds{job="outbox-relay", instance="b"}', values: "-9000x19 1200x39" }
      - { series: 'outbox_relay_dead_letters_total{reason="INVALID_RECORD", job="outbox-relay", instance="b", slot="b"}', values: "1x19 stale _x29 1x9" }
      - { series: 'outbox_relay_schema_registry_requests_total{result="lost", job="outbox-relay", instance="b", slot="b"}', values: "1x19 stale _x29 1x9" }
      - { series: 'outbox_relay_invalid_headers_total{reason="too_many", job="outbox-relay", instance="b", slot="b"}', values: "1x19 stale _x29 1x9" }
      - { series: 'outbox_relay_vanished_positions_total{job="outbox-relay", instance="b", slot="b"}', values: "1x19 stale _x29 1x9" }
    promql_expr_test:
      - eval_time: 55m
        expr: count by (slot) (ALERTS{alertname=~"OutboxRelay(DeadLetters|SchemaLost|InvalidHeaders|EventsVanish)"})
        exp_samples: [{ labels: '{slot="a"}', value: 4 }, { labels: '{slot="b"}', value: 4 }]

  - name: an open dead letter outlasts a replaced pod, and is resolved by the first scrape after a redrive
    interval: 1m
    input_series:
      - { series: 'outbox_relay_open_dead_letters{instance="a", slot="s"}', values: "0 0 2x18 stale" }
      - { series: 'outbox_relay_open_dead_letters{instance="b", slot="s"}', values: "_x24 2 0 0 stale" }
      - { series: 'outbox_relay_open_dead_letters{instance="c", slot="healthy"}', values: "0x28" }
    alert_rule_test:
      - { eval_time: 1m, alertname: OutboxRelayOpenDeadLetters }
      - eval_time: 2m
        alertname: OutboxRelayOpenDeadLetters
        exp_alerts: &open_dead_letters
          - exp_labels: { severity: warning, slot: s }
            exp_annotations:
              summary: Slot s has dead letters that were not resent
              description: Consumers have not received these events. Fix the cause, and run outbox-relay -resend dead-letters, which needs their rows. Until then, the pruner keeps those.
              runbook_url: https://github.com/outbox-relay/outbox-relay/blob/main/docs/runbook.md#outboxrelayopendeadletters
      - { eval_time: 23m, alertname: OutboxRelayOpenDeadLetters, exp_alerts: *open_dead_letters }
      - { eval_time: 24m, alertname: OutboxRelayOpenDeadLetters, exp_alerts: *open_dead_letters }
      - { eval_time: 25m, alertname: OutboxRelayOpenDeadLetters }
      - { eval_time: 28m, alertname: OutboxRelayOpenDeadLetters }
