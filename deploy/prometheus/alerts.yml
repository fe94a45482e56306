# Alerts for outbox-relay. Each has a page in docs/runbook.md: what it means, what to look at, what to do.
#
# severity critical: events do not flow, or will be lost; somebody should look now. warning: look today.
# The relay's job label must be outbox-relay. Of two relays on one slot the spare is never ready, so what matters is the best
# of a slot's relays: max by (slot). Sizes and times are starting points; set them to what your consumers can wait for
# and your disk can hold.
groups:
  - name: outbox-relay
    rules:
      - alert: OutboxRelayDown
        expr: absent(up{job="outbox-relay"} == 1)
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: No outbox-relay can be scraped
          description: Events wait in the outbox and PostgreSQL keeps WAL for the slot.
          runbook_url: https://github.com/outbox-relay/outbox-relay/blob/main/docs/runbook.md#outboxrelaydown

      - alert: OutboxRelayGone
        expr: max by (slot) (max_over_time(outbox_relay_ready[6h])) unless max by (slot) (outbox_relay_ready)
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: Nothing relays slot {{ $labels.slot }} any more
          description: A relay of this slot was there within the last 6 hours and is not scraped now.
          runbook_url: https://github.com/outbox-relay/outbox-relay/blob/main/docs/runbook.md#outboxrelaygone

      - alert: OutboxRelayNotReady
        expr: max by (slot) (outbox_relay_ready) == 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: No relay of slot {{ $labels.slot }} is ready
          description: The relay runs and events do not flow; /readyz and the log tell why.
          runbook_url: https://github.com/outbox-relay/outbox-relay/blob/main/docs/runbook.md#outboxrelaynotready

      - alert: OutboxRelayRestarting
        expr: changes(process_start_time_seconds{job="outbox-relay"}[15m]) >= 3
        labels:
          severity: critical
        annotations:
          summary: outbox-relay on {{ $labels.instance }} starts again and again
          description: It was started {{ $value }} times within 15 minutes; its exit code says whether a restart can help.
          runbook_url: https://github.com/outbox-relay/outbox-relay/blob/main/docs/runbook.md#outboxrelayrestarting

      - alert: OutboxRelaySlotLost
        expr: >-
          max by (slot, state) (max_over_time(outbox_relay_slot_state{state="lost"}[10m])) == 1
          or max by (slot, state) (min_over_time(outbox_relay_slot_state{state="missing"}[1m])) == 1
        labels:
          severity: critical
        annotations:
          summary: Slot {{ $labels.slot }} is {{ $labels.state }}
          description: Events committed since the slot's last position are not in Kafka and will not come by themselves.
          runbook_url: https://github.com/outbox-relay/outbox-relay/blob/main/docs/runbook.md#outboxrelayslotlost

      - alert: OutboxRelaySlotInDanger
        expr: min by (slot) (outbox_relay_slot_safe_wal_bytes >= 0) < 1073741824
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: Slot {{ $labels.slot }} will be lost after {{ $value | humanize1024 }}B more WAL
          description: max_slot_wal_keep_size is nearly reached. When it is, PostgreSQL drops the WAL that the relay still needs.
          runbook_url: https://github.com/outbox-relay/outbox-relay/blob/main/docs/runbook.md#outboxrelayslotindanger

      - alert: OutboxRelayWALRetained
        expr: max by (slot) (outbox_relay_slot_retained_bytes) > 5 * 1073741824
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: PostgreSQL keeps {{ $value | humanize1024 }}B of WAL for slot {{ $labels.slot }}
          description: Without max_slot_wal_keep_size this goes on until the disk is full.
          runbook_url: https://github.com/outbox-relay/outbox-relay/blob/main/docs/runbook.md#outboxrelaywalretained

      - alert: OutboxRelayLate
        expr: max by (slot) (outbox_relay_oldest_unacked_age_seconds) > 60
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: Events of slot {{ $labels.slot }} are {{ $value | humanizeDuration }} late
          description: The oldest event that was read and not acknowledged is that old.
          runbook_url: https://github.com/outbox-relay/outbox-relay/blob/main/docs/runbook.md#outboxrelaylate

      - alert: OutboxRelayBehind
        expr: min by (slot) (outbox_relay_confirmed_lag_bytes) > 1073741824
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: Slot {{ $labels.slot }} is {{ $value | humanize1024 }}B of WAL behind
          description: The relay has been that far behind the server's writing for 15 minutes.
          runbook_url: https://github.com/outbox-relay/outbox-relay/blob/main/docs/runbook.md#outboxrelaybehind

      - alert: OutboxRelayPublishFailing
        expr: sum by (slot, reason) (increase(outbox_relay_publish_failures_total[5m])) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: Kafka does not acknowledge batches of slot {{ $labels.slot }} ({{ $labels.reason }})
          description: The relay sends them again, in order, until they are acknowledged.
          runbook_url: https://github.com/outbox-relay/outbox-relay/blob/main/docs/runbook.md#outboxrelaypublishfailing

      - alert: OutboxRelayDeadLetters
        expr: sum by (slot, reason) (increase(outbox_relay_dead_letters_total[15m])) > 0
        labels:
          severity: warning
        annotations:
          summary: Events of slot {{ $labels.slot }} go to the dead-letter topic ({{ $labels.reason }})
          description: They can never be sent where they belong; later events of the same key go on without them.
          runbook_url: https://github.com/outbox-relay/outbox-relay/blob/main/docs/runbook.md#outboxrelaydeadletters

      - alert: OutboxRelayReconnecting
        expr: sum by (slot, reason) (increase(outbox_relay_reconnects_total[15m])) > 5
        labels:
          severity: warning
        annotations:
          summary: The relay of slot {{ $labels.slot }} keeps losing PostgreSQL ({{ $labels.reason }})
          description: It lost the replication session {{ $value | printf "%.0f" }} times within 15 minutes.
          runbook_url: https://github.com/outbox-relay/outbox-relay/blob/main/docs/runbook.md#outboxrelayreconnecting

      - alert: OutboxRelaySlotUnobserved
        expr: max by (slot) (outbox_relay_ready) unless max by (slot) (outbox_relay_slot_sampled_timestamp_seconds) unless max by (slot) (outbox_relay_polling_ready_events)
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: Slot {{ $labels.slot }} cannot be looked up in the catalog
          description: The series about the slot and its WAL are missing, so the alerts about them are blind.
          runbook_url: https://github.com/outbox-relay/outbox-relay/blob/main/docs/runbook.md#outboxrelayslotunobserved

      - alert: OutboxRelaySlotCreated
        expr: >-
          outbox_relay_slot_created_total > 0
          and on (job, instance) time() - process_start_time_seconds < 3600
        labels:
          severity: warning
        annotations:
          summary: The relay on {{ $labels.instance }} has made slot {{ $labels.slot }}
          description: Expected at the first start. Otherwise, events committed while there was no slot were not relayed.
          runbook_url: https://github.com/outbox-relay/outbox-relay/blob/main/docs/runbook.md#outboxrelayslotcreated

      - alert: OutboxRelayUpdatesIgnored
        expr: sum by (slot) (increase(outbox_relay_ignored_changes_total{operation="update"}[15m])) > 0
        labels:
          severity: warning
        annotations:
          summary: Rows of the outbox of slot {{ $labels.slot }} are being updated
          description: The outbox is insert-only. UPDATEs are counted and not relayed.
          runbook_url: https://github.com/outbox-relay/outbox-relay/blob/main/docs/runbook.md#outboxrelayupdatesignored

      - alert: OutboxRelayVacuumHeld
        expr: max by (slot) (outbox_relay_slot_catalog_xmin_age) > 100000000
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: Slot {{ $labels.slot }} holds vacuum of the catalogs back by {{ $value | humanize }} transactions
          description: At two billion PostgreSQL stops accepting writes.
          runbook_url: https://github.com/outbox-relay/outbox-relay/blob/main/docs/runbook.md#outboxrelayvacuumheld

      - alert: OutboxRelayTableBehind
        expr: max by (slot) (outbox_relay_polling_ready_events) > 100000
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: '{{ $value | humanize }} events wait in the outbox of {{ $labels.slot }}'
          description: The relay polls the table and has been that far behind for 15 minutes.
          runbook_url: https://github.com/outbox-relay/outbox-relay/blob/main/docs/runbook.md#outboxrelaytablebehind

      - alert: OutboxRelayGapsOpen
        expr: max by (slot) (outbox_relay_polling_open_gaps) > 1000
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: '{{ $value | humanize }} positions of the outbox of {{ $labels.slot }} are still open'
          description: A transaction that has written an event stays open while others roll back. Its events come late, and each look at the table costs more.
          runbook_url: https://github.com/outbox-relay/outbox-relay/blob/main/docs/runbook.md#outboxrelaygapsopen

      - alert: OutboxRelayLeaseTakeovers
        expr: sum by (slot) (increase(outbox_relay_lease_takeovers_total[30m])) > 2
        labels:
          severity: warning
        annotations:
          summary: Relays take the lease of {{ $labels.slot }} from each other
          description: Each time a relay was killed, frozen or cut off from PostgreSQL for longer than lease.duration.
          runbook_url: https://github.com/outbox-relay/outbox-relay/blob/main/docs/runbook.md#outboxrelayleasetakeovers

      - alert: OutboxRelayEventsVanish
        expr: sum by (slot) (increase(outbox_relay_vanished_positions_total[15m])) > 0
        labels:
          severity: critical
        annotations:
          summary: Transactions of {{ $labels.slot }} take positions in the outbox and leave no event
          description: If the application deletes its events in the transaction that writes them, none of them is ever relayed.
          runbook_url: https://github.com/outbox-relay/outbox-relay/blob/main/docs/runbook.md#outboxrelayeventsvanish

  - name: outbox-pruner
    rules:
      - alert: OutboxPrunerStale
        expr: time() - max by (table) (outbox_pruner_last_success_timestamp_seconds) > 3600
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: Nothing has been pruned from {{ $labels.table }} for {{ $value | humanizeDuration }}
          description: The table grows. Nothing is lost.
          runbook_url: https://github.com/outbox-relay/outbox-relay/blob/main/docs/runbook.md#outboxprunerstale

      - alert: OutboxPrunerFailing
        expr: sum by (reason) (increase(outbox_pruner_failures_total[30m])) > 3
        labels:
          severity: warning
        annotations:
          summary: Passes of the pruner fail ({{ $labels.reason }})
          description: More than three passes failed in 30 minutes. Only rows that are proven to be relayed were deleted.
          runbook_url: https://github.com/outbox-relay/outbox-relay/blob/main/docs/runbook.md#outboxprunerfailing

      - alert: OutboxPrunerRowsUnproven
        expr: max by (table) (outbox_pruner_unproven_rows) > 0
        for: 6h
        labels:
          severity: warning
        annotations:
          summary: Rows of {{ $labels.table }} are old and nothing proves that they were relayed
          description: The pruner keeps them for ever until somebody decides.
          runbook_url: https://github.com/outbox-relay/outbox-relay/blob/main/docs/runbook.md#outboxprunerrowsunproven
