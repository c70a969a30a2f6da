# Alert rules for effectively-once/prometheus. Each `description` says what to do. Words such as list and redrive are commands:
# `npx --no effectively-once list`. Each `runbook` is a place in the manual, which the package contains.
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
          description: >-
            Run migrate, or grant the missing rights. Then restart the processes whose start() has failed. After SCHEMA_NEWER,
            deploy the newer release.
          runbook: docs/operate/deploy.md

      - alert: OnceDatabaseUnavailable
        expr: max without (instance, pod) (effectively_once_sample_failed{code!~"SCHEMA_.*"}) > 0
        for: 20s
        labels: { severity: critical }
        annotations:
          summary: A process cannot use the database ({{ $labels.code }}).
          description: >-
            Check the server, the network and the pool, whose connections hanging handlers may hold. All parts continue by
            themselves afterwards. docs/errors.md explains the code.
          runbook: docs/operate/monitor.md#alerts

      - alert: OnceCommitsLost
        expr: max without (instance, pod) (effectively_once_standstills{state="commits-lost"}) > 0
        labels: { severity: critical }
        annotations:
          summary: A fail-over or a restore has taken back commits.
          description: >-
            list shows the lost window. Follow the runbook. The alert lasts until you accept the loss.
          runbook: docs/operate/restore.md#lost-commits

      - alert: OnceOutcomeUnknown
        expr: max without (instance, pod) (effectively_once_standstill_oldest_seconds{state=~"unknown|unaccounted"}) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: A call to a provider is {{ $labels.state }}, and waits for a person.
          description: >-
            An unknown call may have taken effect, so do not retry it with a new key. Look it up at the provider, then resolve it.
            An unaccounted call is not explained by the outcome of its operation, as with a second charge. Reverse or accept it,
            then run account.
          runbook: docs/operate/repair.md#unknown-results

      - alert: OnceRequestHalfDone
        expr: |
          max without (instance, pod) (effectively_once_standstill_oldest_seconds{state="needs-caller"}) > 300
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: A request has been half done for {{ $value | humanizeDuration }}, and may have charged its customer.
          description: >-
            A request or once.run has stored a step, and its caller has not returned. Retry it with the same key, or let a job
            finish it.
          runbook: docs/operate/repair.md#finish-an-abandoned-request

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
          description: >-
            Check the provider, the API key and the last deploy. Then redrive the refused jobs. Declined payments and failures of
            single receivers of your webhooks do not count. Other refusals count even if your handler catches them.
          runbook: docs/operate/repair.md#failed-jobs-and-messages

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
          description: >-
            The attempts have ended with an error or a 5xx, and the log has the cause. Your own rejected() and 4xx do not count,
            nor do failures of single receivers of your webhooks.
          runbook: docs/operate/monitor.md#logs-and-errors

      - alert: OnceRequestsInvalid
        expr: |
          (sum without (result) (effectively_once:operations:increase10m{result="invalid"}) >= 3)
          / sum without (result) (effectively_once:operations:increase10m) > 0.5
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: The {{ $labels.part }} {{ $labels.name }} refuses {{ $value | humanizePercentage }} of its requests.
          description: >-
            The requests were refused before the handler ran. Check the secret of the webhook, or that your client still sends its
            key.
          runbook: docs/operate/monitor.md#logs-and-errors

      # The age includes the delay of a job, so it does not show how long that job has failed.
      - alert: OnceJobKeepsFailing
        expr: |
          max without (instance, pod) (effectively_once_standstill_oldest_seconds{state="job-fails"}) > 120
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: A job keeps failing.
          description: >-
            The job has failed for about seven minutes, and is still retried. Fix the cause that list shows. For an outgoing
            webhook, tell the owner of its receiver.
          runbook: docs/operate/repair.md#failed-jobs-and-messages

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
          description: >-
            End the transaction that list names. For read-only, connect to the primary server, or free disk space. If a process
            reads its gauges from a standby on purpose, silence that state.
          runbook: docs/operate/repair.md#database

      - alert: OnceJobsWait
        expr: max without (instance, pod) (effectively_once_standstill_oldest_seconds{state="due"}) > 300
        # Between two holds, the old jobs of a scope count for a moment.
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: A job has been due for {{ $value | humanizeDuration }}.
          description: >-
            Start a worker that knows the job's kind and version. If such a worker cannot keep up, raise its concurrency, or the
            limit of the kind. If list shows a Retry-After that holds the whole kind, ask the provider for a higher rate. Jobs of
            a scope that is held, or at its concurrency or rate, do not count.
          runbook: docs/operate/repair.md#find

      - alert: OnceEventsWait
        expr: |
          max without (instance, pod) (effectively_once_standstill_oldest_seconds{place="outbox", state=~"pending|parked"}) > 120
        # A redriven event keeps its age.
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: An event has been {{ $labels.state }} for {{ $value | humanizeDuration }}.
          description: >-
            If the event is pending, start a relay or read the relay's warnings. If it is parked, bind a queue to its topic, or
            make room in the full queue. A redrive then ends the backoff.
          runbook: docs/operate/repair.md#failed-jobs-and-messages

      - alert: OnceDebeziumStopped
        expr: |
          max without (instance, pod) (effectively_once_standstill_oldest_seconds{state=~"not-captured|connector-stopped"}) > 0
        # A connector that restarts leaves its slot inactive for a moment.
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: Debezium does not get the events of the outbox ({{ $labels.state }}).
          description: >-
            Read the status and the log of the connector, and restart it. If the state is not-captured, also restore its slot and
            publication. The alert ends when a process has inserted the kept events again.
          runbook: docs/events/other-tools.md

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
          description: >-
            Debezium's replication slot was missing. Events that were added since then are kept. Earlier events that Debezium had
            not yet read are lost, so add them again. The alert lasts 70 minutes.
          runbook: docs/events/other-tools.md

      - alert: OnceMessagesWait
        expr: max without (instance, pod) (effectively_once_standstill_oldest_seconds{state="waiting"}) > 300
        labels: { severity: warning }
        annotations:
          summary: A message has waited for {{ $value | humanizeDuration }} in the inbox.
          description: >-
            The message's handler fails or is missing, or its consumer is stopped. Deploy the fix. Until then, later messages with
            the same ordering key may wait too.
          runbook: docs/operate/repair.md#failed-jobs-and-messages

      # Only consumers report a queue, so its series ends three minutes after their last report.
      - alert: OnceQueueUnread
        expr: |
          max without (instance, pod) (last_over_time(effectively_once_queue_consumers[6h]))
          unless max without (instance, pod) (effectively_once_queue_consumers) > 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: The queue {{ $labels.queue }} has no consumer.
          description: >-
            No consumer has reported for five minutes, or one of its Kafka topics is missing or forbidden. Start the consumer, or
            read its warnings. If you removed it, the alert ends after six hours. The alert misses a consumer that never ran for a
            minute.
          runbook: docs/operate/monitor.md#alerts

      - alert: OnceQueueStalled
        expr: max without (instance, pod) (effectively_once_queue_troubles{state="queue-stalled"}) > 0
        labels: { severity: warning }
        annotations:
          summary: A partition has unread records, and its offset has not moved for five minutes.
          description: >-
            list names the Kafka consumer. Read its warnings. If it has none, look for a producer's open transaction with
            kafka-transactions.sh list.
          runbook: docs/operate/monitor.md#alerts

      # A shared queue leaves the reports when one of its consumers stops, and its messages are still missed.
      - alert: OnceMessagesMissed
        expr: max without (instance, pod) (max_over_time(effectively_once_queue_troubles{state!="queue-stalled"}[1h])) > 0
        labels: { severity: warning }
        annotations:
          summary: A consumer has missed messages ({{ $labels.state }}).
          description: >-
            list names the consumer. For records-skipped, its log has the offsets and the fix. For queue-shared, consumers with
            different names read one queue or group, so give each name its own. Then send the missed messages again. The alert
            ends an hour after its cause.
          runbook: docs/operate/repair.md#send-again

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
          description: >-
            Fix the cause that list shows. Then redrive the work, or discard the message. Put dead letters back with resend.
          runbook: docs/operate/repair.md#failed-jobs-and-messages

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
          description: >-
            The second payload was not applied. Fix the sender, or leave a changing field out of the fingerprint. The alert lasts
            15 minutes.
          runbook: docs/operate/repair.md#troubleshooting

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
          description: >-
            A handler has made no progress for 20 seconds, or a route has timed out in the last 15 minutes. Give the call or lock
            that it waits for a time limit. Restart the process, so that the work is retried. list shows the hang for up to three
            more minutes. If the handler needs this long, raise its warnAfterMs.
          runbook: docs/operate/monitor.md#alerts

      - alert: OncePurgeOverdue
        expr: max without (instance, pod) (effectively_once_purge_lag_seconds) > 3600
        labels: { severity: warning }
        annotations:
          summary: Expired rows of {{ $labels.table }} have waited for {{ $value | humanizeDuration }}.
          description: >-
            Run purge. Then check that a process with a worker, relay, consumer or listener runs, and has not turned the purge
            off.
          runbook: docs/operate/repair.md#database

      - alert: OnceScheduleLate
        expr: max without (instance, pod) (effectively_once_schedule_late_seconds) > 300
        labels: { severity: warning }
        annotations:
          summary: The schedule {{ $labels.name }} is {{ $value | humanizeDuration }} late.
          description: >-
            No process runs this schedule. Start one. If you removed the schedule, run retire NAME.
          runbook: docs/operate/monitor.md#alerts

      # A deploy that renames a kind has this state for a while.
      - alert: OnceScheduleShared
        expr: max without (instance, pod) (effectively_once_standstills{place="operations", state="schedule-shared"}) > 0
        for: 8m
        labels: { severity: warning }
        annotations:
          summary: A schedule waits, because another process has it with another kind.
          description: >-
            list names the schedule as schedule-shared. Finish the deploy, or use one schema for each service.
          runbook: docs/operate/monitor.md#alerts

      - alert: OnceTicksMissed
        expr: max without (instance, pod) (effectively_once_standstills{place="operations", state="ticks-missed"}) > 0
        labels: { severity: warning }
        annotations:
          summary: Ticks of a schedule got no job.
          description: >-
            list names the schedule as ticks-missed. Start their jobs with catch-up NAME, or add --dismiss.
          runbook: docs/jobs/schedules.md#missed-ticks

      # A new process reports its kinds only after a minute.
      - alert: OnceJobsStranded
        expr: max without (instance, pod) (effectively_once_standstills{place="operations", state="no-handler"}) > 0
        for: 3m
        labels: { severity: warning }
        annotations:
          summary: Jobs wait for a later time, and no running worker has their kind in their version.
          description: >-
            This happens after a rollback or a rename, and list names the jobs as no-handler. Deploy their handler before they are
            due.
          runbook: docs/jobs/deploys.md

      # Paused work raises no other alert.
      - alert: OncePauseForgotten
        expr: max without (instance, pod) (effectively_once_paused_seconds) > 3600
        labels: { severity: warning }
        annotations:
          summary: The {{ $labels.part }} {{ $labels.name }} has been paused for {{ $value | humanizeDuration }}.
          description: >-
            list shows who made the pause, and why. If its reason is gone, run resume.
          runbook: docs/operate/repair.md#pause-and-resume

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
          description: >-
            No message was applied twice. Look for a sender that retries too early. Duplicates after a reconnect do not cause this
            alert.
          runbook: docs/operate/monitor.md#alerts
