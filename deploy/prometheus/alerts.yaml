# Alerts on symptoms. Each has a section of the same name in docs/reference/runbook.md and tests in tests/.
groups:
  - name: lockstep-alerts
    rules:
      # The `up` of a static target has no run_id, so it gets that of the newest run at its address.
      # A run may be resumed at another port, so only its newest process counts.
      - alert: LockstepCoordinatorDown
        expr: >-
          (
            up{job="lockstep", role="coordinator"}
            or
            (up{job="lockstep"} unless up{job="lockstep", role!=""})
            * on (job, instance) group_left (run_id, role)
            topk by (job, instance) (1, max_over_time(process_start_time_seconds{job="lockstep", role="coordinator"}[1h]))
          ) == 0
          and on (job, run_id)
          (last_over_time(lockstep_run_step[1h]) < last_over_time(lockstep_run_planned_steps[1h]))
          unless on (job, run_id, instance)
          last_over_time(lockstep_run_outcome{outcome=~"completed|stopped"}[1h]) == 1
          unless on (job, run_id, instance)
          (
            max_over_time(process_start_time_seconds{job="lockstep", role="coordinator"}[1h])
            < on (job, run_id) group_left ()
            max by (job, run_id) (max_over_time(process_start_time_seconds{job="lockstep", role="coordinator"}[1h]))
          )
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: The coordinator of {{ $labels.run_id }} does not answer, and its run was not complete.
          runbook_url: docs/reference/runbook.md#lockstepcoordinatordown

      - alert: LockstepNoProgress
        expr: >-
          sum by (job, run_id) (increase(lockstep_steps_total[5m])) == 0
          and
          max by (job, run_id) (lockstep_run_step < lockstep_run_planned_steps)
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: '{{ $labels.run_id }} has committed no step for five minutes or more.'
          runbook_url: docs/reference/runbook.md#lockstepnoprogress

      - alert: LockstepWorkerLost
        expr: >-
          sum by (job, run_id) (lockstep_workers) < sum by (job, run_id) (lockstep_workers_wanted)
          unless on (job, run_id) lockstep_run_stage{stage=~"gathering|ended"}
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.run_id }} trains with {{ $value }} workers, fewer than it was asked to.'
          runbook_url: docs/reference/runbook.md#lockstepworkerlost

      - alert: LockstepStraggler
        expr: max by (job, run_id, worker, cause) (avg_over_time(lockstep_worker_straggler[5m])) > 0.5
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: Worker {{ $labels.worker }} of {{ $labels.run_id }} is late again and again. The cause is its {{ $labels.cause }}.
          runbook_url: docs/reference/runbook.md#lockstepstraggler

      - alert: LockstepWorkerWrong
        expr: max by (job, run_id) (max_over_time(lockstep_workers_wrong_total[5m])) > 0
        labels: { severity: critical }
        annotations:
          summary: A worker of {{ $labels.run_id }} has computed wrong bits. The log and events.jsonl name it.
          runbook_url: docs/reference/runbook.md#lockstepworkerwrong

      - alert: LockstepReplicasDiffer
        expr: max by (job, run_id) (max_over_time(lockstep_loans_total{outcome="differed"}[5m])) > 0
        labels: { severity: critical }
        annotations:
          summary: Replicas of {{ $labels.run_id }} were not equal, so a machine has changed bits. Their steps were discarded.
          runbook_url: docs/reference/runbook.md#lockstepreplicasdiffer

      - alert: LockstepLoansLost
        expr: sum by (job, run_id) (increase(lockstep_loans_total{outcome="lost"}[30m])) > 1.5
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.run_id }} loses all of its replicas again and again, and computes their steps twice.'
          runbook_url: docs/reference/runbook.md#locksteploanslost

      - alert: LockstepMeshPaused
        expr: max by (job, run_id) (lockstep_mesh_paused) == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: The workers of {{ $labels.run_id }} cannot train as replicas, so it goes on in a slower star.
          runbook_url: docs/reference/runbook.md#lockstepmeshpaused

      - alert: LockstepNonFinite
        expr: max by (job, run_id, phase) (max_over_time(lockstep_nonfinite_rounds_total[5m])) > 0
        labels: { severity: critical }
        annotations:
          summary: The loss or the gradient of phase {{ $labels.phase }} in {{ $labels.run_id }} was not finite. It was computed once more, and the run may have ended.
          runbook_url: docs/reference/runbook.md#lockstepnonfinite

      # The coordinator has judged these two over many steps, so they do not wait. They outlast a short run's end.
      - alert: LockstepQualityCollapsed
        expr: max by (job, run_id) (last_over_time(lockstep_run_collapsed{sign="quality"}[5m])) == 1
        labels: { severity: critical }
        annotations:
          summary: The images of {{ $labels.run_id }} are noise, have become much worse, or have lost their variety.
          runbook_url: docs/reference/runbook.md#lockstepqualitycollapsed

      - alert: LockstepLossBlownUp
        expr: max by (job, run_id) (last_over_time(lockstep_run_collapsed{sign="loss"}[5m])) == 1
        labels: { severity: critical }
        annotations:
          summary: The loss of {{ $labels.run_id }} has risen far, and stays high.
          runbook_url: docs/reference/runbook.md#locksteplossblownup

      - alert: LockstepGradientVanished
        expr: max by (job, run_id, phase) (max_over_time(lockstep_gradient_norm[5m])) < 1e-4
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: The gradient of phase {{ $labels.phase }} in {{ $labels.run_id }} has vanished, so its network learns nothing.
          runbook_url: docs/reference/runbook.md#lockstepgradientvanished

      # The bounds are those of `discriminatorWin` in the coordinator's loss-watch.ts, by which the log warns.
      - alert: LockstepDiscriminatorWins
        expr: >-
          avg by (job, run_id) (avg_over_time(lockstep_recipe_metric{name="realScore"}[5m])) > 0.98
          and
          avg by (job, run_id) (avg_over_time(lockstep_recipe_metric{name="fakeScore"}[5m])) < 0.02
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: The discriminator of {{ $labels.run_id }} tells every image apart, so the generator learns nothing.
          runbook_url: docs/reference/runbook.md#lockstepdiscriminatorwins

      - alert: LockstepCheckpointStale
        expr: >-
          time() - max by (job, run_id) (
            lockstep_checkpoint_last_success_timestamp_seconds
            or process_start_time_seconds{job="lockstep", role="coordinator"}
          ) > 1800
          and
          max by (job, run_id) (lockstep_run_step < lockstep_run_planned_steps)
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: The newest checkpoint of {{ $labels.run_id }} is {{ $value | humanizeDuration }} old. A resume would lose that much work.
          runbook_url: docs/reference/runbook.md#lockstepcheckpointstale

      - alert: LockstepMirrorStale
        expr: >-
          time() - max by (job, run_id) (lockstep_mirror_checkpoint_timestamp_seconds) > 1800
          and
          max by (job, run_id) (lockstep_run_step < lockstep_run_planned_steps)
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: The newest checkpoint in the mirror of {{ $labels.run_id }} is {{ $value | humanizeDuration }} old. Losing the machine would lose that much work.
          runbook_url: docs/reference/runbook.md#lockstepmirrorstale

      - alert: LockstepCheckpointFailing
        expr: sum by (job, run_id) (increase(lockstep_checkpoint_failures_total[15m])) > 0
        labels: { severity: critical }
        annotations:
          summary: '{{ $labels.run_id }} could not write a checkpoint. The one before stays valid.'
          runbook_url: docs/reference/runbook.md#lockstepcheckpointfailing
