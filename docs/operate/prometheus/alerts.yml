# Alert rules for effectively-once/prometheus. Each `runbook` is a section of the manual, which the package contains.
#
# Every process reports the same database, so the rules merge the processes. `increase` does not see the first value of a
# new series; `unless last_over_time` finds that one.
groups:
  - name: effectively-once
    rules:
      - alert: OnceTablesNotReady
        expr: max without (instance, pod) (effectively_once_sample_failed{code=~"SCHEMA_.*"}) > 0
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: The tables are missing, of another release, or not readable ({{ $labels.code }}).
          runbook: docs/operate/monitor.md#oncetablesnotready

      - alert: OnceDatabaseUnavailable
        expr: max without (instance, pod) (effectively_once_sample_failed{code!~"SCHEMA_.*"}) > 0
        for: 20s
        labels: { severity: critical }
        annotations:
          summary: A process cannot use the database ({{ $labels.code }}).
          runbook: docs/operate/monitor.md#oncedatabaseunavailable

      - alert: OnceCommitsLost
        expr: max without (instance, pod) (effectively_once_standstills{state="commits-lost"}) > 0
        labels: { severity: critical }
        annotations:
          summary: A fail-over or a restore has taken back commits.
          runbook: docs/operate/monitor.md#oncecommitslost

      - alert: OnceOutcomeUnknown
        expr: max without (instance, pod) (effectively_once_standstill_oldest_seconds{state=~"unknown|unaccounted"}) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: A call to a provider is {{ $labels.state }}, and waits for a person.
          runbook: docs/operate/monitor.md#onceoutcomeunknown

      - alert: OnceRequestHalfDone
        expr: |
          max without (instance, pod) (effectively_once_standstill_oldest_seconds{state="needs-caller"}) > 300
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: A request has been half done for {{ $value | humanizeDuration }}, and may have charged its customer.
          runbook: docs/operate/monitor.md#oncerequesthalfdone

      - record: effectively_once:calls:increase10m
        expr: |
          sum without (instance, pod) (
            effectively_once_calls_total unless last_over_time(effectively_once_calls_total[1h] offset 10m)
            or increase(effectively_once_calls_total[10m])
          )

      # `unknown` follows a call that is already counted as `inDoubt`.
      - alert: OnceCallsFail
        expr: |
          (sum without (result, declined) (effectively_once:calls:increase10m{result=~"failed|refused|inDoubt", declined="", at_receiver=""}) >= 3)
          / sum without (result, declined, at_receiver) (effectively_once:calls:increase10m{result!="unknown"}) > 0.2
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "{{ $value | humanizePercentage }} of the calls of {{ $labels.effect }} fail or are refused."
          runbook: docs/operate/monitor.md#oncecallsfail

      - record: effectively_once:operations:increase10m
        expr: |
          sum without (instance, pod) (
            effectively_once_operations_total unless last_over_time(effectively_once_operations_total[1h] offset 10m)
            or increase(effectively_once_operations_total[10m])
          )

      - alert: OnceOperationsFail
        expr: |
          (sum without (result) (effectively_once:operations:increase10m{result=~"failed|unresolved|parked|leaseLost", at_receiver=""}) >= 3)
          / sum without (result, at_receiver) (effectively_once:operations:increase10m{result!~"replayed|busy|ignored|invalid|empty"}) > 0.2
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "{{ $value | humanizePercentage }} of the attempts of the {{ $labels.part }} {{ $labels.name }} fail."
          runbook: docs/operate/monitor.md#onceoperationsfail

      - alert: OnceRequestsInvalid
        expr: |
          (sum without (result) (effectively_once:operations:increase10m{result="invalid"}) >= 3)
          / sum without (result) (effectively_once:operations:increase10m) > 0.5
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: The {{ $labels.part }} {{ $labels.name }} refuses {{ $value | humanizePercentage }} of its requests.
          runbook: docs/operate/monitor.md#oncerequestsinvalid

      # The age includes the delay of a job, so it does not show how long that job has failed.
      - alert: OnceJobKeepsFailing
        expr: |
          max without (instance, pod) (effectively_once_standstill_oldest_seconds{state="job-fails"}) > 120
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: A job keeps failing.
          runbook: docs/operate/monitor.md#oncejobkeepsfailing

      - alert: OnceDatabaseBlocked
        expr: |
          max without (instance, pod) (
            effectively_once_standstill_oldest_seconds{state=~"blocking|left-open"} > 60
            or effectively_once_standstills{state="read-only"} > 0
          )
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: A transaction or a setting holds up the database ({{ $labels.state }}).
          runbook: docs/operate/monitor.md#oncedatabaseblocked

      - alert: OnceJobsWait
        expr: max without (instance, pod) (effectively_once_standstill_oldest_seconds{state="due"}) > 300
        # Between two holds, the old jobs of a scope count for a moment.
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: A job has been due for {{ $value | humanizeDuration }}.
          runbook: docs/operate/monitor.md#oncejobswait

      - alert: OnceEventsWait
        expr: |
          max without (instance, pod) (effectively_once_standstill_oldest_seconds{place="outbox", state=~"pending|parked"}) > 120
        # A redriven event keeps its age.
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: An event has been {{ $labels.state }} for {{ $value | humanizeDuration }}.
          runbook: docs/operate/monitor.md#onceeventswait

      - alert: OnceDebeziumStopped
        expr: |
          max without (instance, pod) (effectively_once_standstill_oldest_seconds{state=~"not-captured|connector-stopped"}) > 0
        # A connector that restarts leaves its slot inactive for a moment.
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: Debezium does not get the events of the outbox ({{ $labels.state }}).
          runbook: docs/operate/monitor.md#oncedebeziumstopped

      # While the loss goes on, a process repeats `not-captured` only once an hour.
      - alert: OnceEventsLost
        expr: |
          sum without (instance, pod) (
            increase(effectively_once_warnings_total{code="not-captured"}[70m]) > 0
            or effectively_once_warnings_total{code="not-captured"} > 0
              unless last_over_time(effectively_once_warnings_total[1h] offset 70m)
          )
        labels: { severity: warning }
        annotations:
          summary: Events have left the outbox without reaching a queue ({{ $labels.code }}).
          runbook: docs/operate/monitor.md#onceeventslost

      - alert: OnceMessagesWait
        expr: max without (instance, pod) (effectively_once_standstill_oldest_seconds{state="waiting"}) > 300
        labels: { severity: warning }
        annotations:
          summary: A message has waited for {{ $value | humanizeDuration }} in the inbox.
          runbook: docs/operate/monitor.md#oncemessageswait

      # Only consumers report a queue, so its series ends three minutes after their last report.
      - alert: OnceQueueUnread
        expr: |
          max without (instance, pod) (last_over_time(effectively_once_queue_consumers[6h]))
          unless max without (instance, pod) (effectively_once_queue_consumers) > 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: The queue {{ $labels.queue }} has no consumer.
          runbook: docs/operate/monitor.md#oncequeueunread

      - alert: OnceQueueStalled
        expr: max without (instance, pod) (effectively_once_queue_troubles{state="queue-stalled"}) > 0
        labels: { severity: warning }
        annotations:
          summary: A partition has unread records, and its offset has not moved for five minutes.
          runbook: docs/operate/monitor.md#oncequeuestalled

      # A shared queue leaves the reports when one of its consumers stops, and its messages are still missed.
      - alert: OnceMessagesMissed
        expr: max without (instance, pod) (max_over_time(effectively_once_queue_troubles{state!="queue-stalled"}[1h])) > 0
        labels: { severity: warning }
        annotations:
          summary: A consumer has missed messages ({{ $labels.state }}).
          runbook: docs/operate/monitor.md#oncemessagesmissed

      - alert: OnceNeedsRepair
        expr: |
          max without (instance, pod) (
            effectively_once_standstill_oldest_seconds{state="quarantined"}
            or effectively_once_standstill_oldest_seconds{place="operations", state=~"parked|refused"}
            or effectively_once_queue_dead_letters
          ) > 0
        labels: { severity: warning }
        annotations:
          summary: >-
            {{ if $labels.queue }}The queue {{ $labels.queue }} has dead letters.
            {{- else }}Work is {{ $labels.state }} in the {{ $labels.place }}.{{ end }}
          runbook: docs/operate/monitor.md#onceneedsrepair

      - alert: OnceKeyReused
        expr: |
          sum without (instance, pod, redelivered) (
            increase(effectively_once_operations_total{result="mismatch"}[15m]) > 0
            or effectively_once_operations_total{result="mismatch"} > 0
              unless last_over_time(effectively_once_operations_total{result="mismatch"}[1h] offset 15m)
            or increase(effectively_once_consumed_total{result="mismatch"}[15m]) > 0
            or effectively_once_consumed_total{result="mismatch"} > 0
              unless last_over_time(effectively_once_consumed_total{result="mismatch"}[1h] offset 15m)
          )
        labels: { severity: warning }
        annotations:
          summary: A key or message id came to {{ $labels.name }}{{ $labels.consumer }} with other content.
          runbook: docs/operate/monitor.md#oncekeyreused

      - alert: OnceHandlerHangs
        expr: |
          max without (instance, pod) (
            effectively_once_hanging_oldest_seconds > 20
            or increase(effectively_once_warnings_total{code="route-timed-out"}[15m]) > 0
            or effectively_once_warnings_total{code="route-timed-out"} > 0
              unless last_over_time(effectively_once_warnings_total[1h] offset 15m)
          )
        labels: { severity: warning }
        annotations:
          summary: A handler does not finish ({{ or $labels.name $labels.code }}).
          runbook: docs/operate/monitor.md#oncehandlerhangs

      - alert: OncePurgeOverdue
        expr: max without (instance, pod) (effectively_once_purge_lag_seconds) > 3600
        labels: { severity: warning }
        annotations:
          summary: Expired rows of {{ $labels.table }} have waited for {{ $value | humanizeDuration }}.
          runbook: docs/operate/monitor.md#oncepurgeoverdue

      - alert: OnceScheduleLate
        expr: max without (instance, pod) (effectively_once_schedule_late_seconds) > 300
        labels: { severity: warning }
        annotations:
          summary: The schedule {{ $labels.name }} is {{ $value | humanizeDuration }} late.
          runbook: docs/operate/monitor.md#onceschedulelate

      # A deploy that renames a kind has this state for a while.
      - alert: OnceScheduleShared
        expr: max without (instance, pod) (effectively_once_standstills{place="operations", state="schedule-shared"}) > 0
        for: 8m
        labels: { severity: warning }
        annotations:
          summary: A schedule waits, because another process has it with another kind.
          runbook: docs/operate/monitor.md#oncescheduleshared

      # A new process reports its kinds only after a minute.
      - alert: OnceJobsStranded
        expr: max without (instance, pod) (effectively_once_standstills{place="operations", state="no-handler"}) > 0
        for: 3m
        labels: { severity: warning }
        annotations:
          summary: Jobs wait for a later time, and no running worker has their kind in their version.
          runbook: docs/operate/monitor.md#oncejobsstranded

      # Paused work raises no other alert.
      - alert: OncePauseForgotten
        expr: max without (instance, pod) (effectively_once_paused_seconds) > 3600
        labels: { severity: warning }
        annotations:
          summary: The {{ $labels.part }} {{ $labels.name }} has been paused for {{ $value | humanizeDuration }}.
          runbook: docs/operate/monitor.md#oncepauseforgotten

      # A reconnect of a consumer repeats messages with `redelivered`, and one of a relay repeats them in a short burst.
      - alert: OnceDuplicatesPersist
        expr: |
          sum without (instance, pod, result, redelivered) (
            rate(effectively_once_consumed_total{result="duplicate", redelivered="false"}[5m])
          )
          / sum without (instance, pod, result, redelivered) (rate(effectively_once_consumed_total[5m])) > 0.1
        for: 30m
        labels: { severity: info }
        annotations:
          summary: "{{ $value | humanizePercentage }} of the messages for {{ $labels.consumer }} are duplicates."
          runbook: docs/operate/monitor.md#onceduplicatespersist
