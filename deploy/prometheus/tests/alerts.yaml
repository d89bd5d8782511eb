# promtool test rules: for each alert a case in which it fires and one in which it does not.
rule_files:
  - ../recording.yaml
  - ../alerts.yaml
evaluation_interval: 15s

tests:
  - name: a coordinator that dies in the middle of a run
    interval: 15s
    input_series:
      - series: up{job="lockstep", run_id="r", instance="c:1", role="coordinator"}
        values: 1x8 0x20
      - series: lockstep_run_step{job="lockstep", run_id="r", instance="c:1", role="coordinator"}
        values: 0+10x8 stale
      - series: lockstep_run_planned_steps{job="lockstep", run_id="r", instance="c:1", role="coordinator"}
        values: 1000x8 stale
    alert_rule_test:
      - alertname: LockstepCoordinatorDown
        eval_time: 3m
        exp_alerts: []
      - alertname: LockstepCoordinatorDown
        eval_time: 6m
        exp_alerts:
          - exp_labels: { severity: critical, job: lockstep, run_id: r, instance: 'c:1', role: coordinator }
            exp_annotations:
              summary: The coordinator of r does not answer, and its run was not complete.
              runbook_url: docs/reference/runbook.md#lockstepcoordinatordown

  - name: a static target whose second run dies
    interval: 15s
    input_series:
      - series: up{job="lockstep", instance="c:1"}
        values: 1x7 0x20
      - series: process_start_time_seconds{job="lockstep", run_id="first", instance="c:1", role="coordinator"}
        values: 1x3 stale
      - series: lockstep_run_step{job="lockstep", run_id="first", instance="c:1", role="coordinator"}
        values: 10x3 stale
      - series: lockstep_run_planned_steps{job="lockstep", run_id="first", instance="c:1", role="coordinator"}
        values: 1000x3 stale
      - series: process_start_time_seconds{job="lockstep", run_id="second", instance="c:1", role="coordinator"}
        values: _x4 60x3 stale
      - series: lockstep_run_step{job="lockstep", run_id="second", instance="c:1", role="coordinator"}
        values: _x4 10x3 stale
      - series: lockstep_run_planned_steps{job="lockstep", run_id="second", instance="c:1", role="coordinator"}
        values: _x4 1000x3 stale
    alert_rule_test:
      - alertname: LockstepCoordinatorDown
        eval_time: 3m
        exp_alerts: []
      - alertname: LockstepCoordinatorDown
        eval_time: 6m
        exp_alerts:
          - exp_labels: { severity: critical, job: lockstep, run_id: second, instance: 'c:1', role: coordinator }
            exp_annotations:
              summary: The coordinator of second does not answer, and its run was not complete.
              runbook_url: docs/reference/runbook.md#lockstepcoordinatordown

  - name: a run that dies, is resumed at another port, and dies there
    interval: 15s
    input_series:
      - series: up{job="lockstep", instance="c:2"}
        values: 1x3 0x50
      - series: process_start_time_seconds{job="lockstep", run_id="r", instance="c:2", role="coordinator"}
        values: 1x3 stale
      - series: lockstep_run_step{job="lockstep", run_id="r", instance="c:2", role="coordinator"}
        values: 10x3 stale
      - series: lockstep_run_planned_steps{job="lockstep", run_id="r", instance="c:2", role="coordinator"}
        values: 1000x3 stale
      - series: up{job="lockstep", run_id="r", instance="c:1", role="coordinator"}
        values: _x6 1x20 0x30
      - series: process_start_time_seconds{job="lockstep", run_id="r", instance="c:1", role="coordinator"}
        values: _x6 90x20 stale
      - series: lockstep_run_step{job="lockstep", run_id="r", instance="c:1", role="coordinator"}
        values: _x6 10+10x20 stale
      - series: lockstep_run_planned_steps{job="lockstep", run_id="r", instance="c:1", role="coordinator"}
        values: _x6 1000x20 stale
    alert_rule_test:
      - alertname: LockstepCoordinatorDown
        eval_time: 6m
        exp_alerts: []
      - alertname: LockstepCoordinatorDown
        eval_time: 10m
        exp_alerts:
          - exp_labels: { severity: critical, job: lockstep, run_id: r, instance: 'c:1', role: coordinator }
            exp_annotations:
              summary: The coordinator of r does not answer, and its run was not complete.
              runbook_url: docs/reference/runbook.md#lockstepcoordinatordown

  - name: a coordinator that ended because its run is complete
    interval: 15s
    input_series:
      - series: up{job="lockstep", run_id="r", instance="c:1", role="coordinator"}
        values: 1x8 0x20
      - series: lockstep_run_step{job="lockstep", run_id="r", instance="c:1", role="coordinator"}
        values: 920+10x8 stale
      - series: lockstep_run_planned_steps{job="lockstep", run_id="r", instance="c:1", role="coordinator"}
        values: 1000x8 stale
    alert_rule_test:
      - alertname: LockstepCoordinatorDown
        eval_time: 6m
        exp_alerts: []

  - name: a run that was stopped, and one that failed
    interval: 15s
    input_series:
      - series: up{job="lockstep", run_id="stopped", instance="c:1", role="coordinator"}
        values: 1x8 0x20
      - series: lockstep_run_step{job="lockstep", run_id="stopped", instance="c:1", role="coordinator"}
        values: 0+10x8 stale
      - series: lockstep_run_planned_steps{job="lockstep", run_id="stopped", instance="c:1", role="coordinator"}
        values: 1000x8 stale
      - series: lockstep_run_outcome{job="lockstep", run_id="stopped", instance="c:1", role="coordinator", outcome="stopped"}
        values: 0x7 1 stale
      - series: up{job="lockstep", run_id="failed", instance="c:1", role="coordinator"}
        values: 1x8 0x20
      - series: lockstep_run_step{job="lockstep", run_id="failed", instance="c:1", role="coordinator"}
        values: 0+10x8 stale
      - series: lockstep_run_planned_steps{job="lockstep", run_id="failed", instance="c:1", role="coordinator"}
        values: 1000x8 stale
      - series: lockstep_run_outcome{job="lockstep", run_id="failed", instance="c:1", role="coordinator", outcome="failed"}
        values: 0x7 1 stale
    alert_rule_test:
      - alertname: LockstepCoordinatorDown
        eval_time: 6m
        exp_alerts:
          - exp_labels: { severity: critical, job: lockstep, run_id: failed, instance: 'c:1', role: coordinator }
            exp_annotations:
              summary: The coordinator of failed does not answer, and its run was not complete.
              runbook_url: docs/reference/runbook.md#lockstepcoordinatordown

  - name: a run that waits for its first workers has lost none
    interval: 15s
    input_series:
      - series: lockstep_workers{job="lockstep", run_id="r", state="ready"}
        values: 1x20
      - series: lockstep_workers_wanted{job="lockstep", run_id="r"}
        values: 4x20
      - series: lockstep_run_stage{job="lockstep", run_id="r", stage="gathering"}
        values: 1x20
    alert_rule_test:
      - alertname: LockstepWorkerLost
        eval_time: 4m
        exp_alerts: []

  - name: one run stands still, one advances, one is complete
    interval: 15s
    input_series:
      - series: lockstep_steps_total{job="lockstep", run_id="still"}
        values: 100x60
      - series: lockstep_run_step{job="lockstep", run_id="still"}
        values: 100x60
      - series: lockstep_run_planned_steps{job="lockstep", run_id="still"}
        values: 1000x60
      - series: lockstep_steps_total{job="lockstep", run_id="advances"}
        values: 100+1x60
      - series: lockstep_run_step{job="lockstep", run_id="advances"}
        values: 100+1x60
      - series: lockstep_run_planned_steps{job="lockstep", run_id="advances"}
        values: 1000x60
      - series: lockstep_steps_total{job="lockstep", run_id="complete"}
        values: 1000x60
      - series: lockstep_run_step{job="lockstep", run_id="complete"}
        values: 1000x60
      - series: lockstep_run_planned_steps{job="lockstep", run_id="complete"}
        values: 1000x60
    alert_rule_test:
      - alertname: LockstepNoProgress
        eval_time: 4m
        exp_alerts: []
      - alertname: LockstepNoProgress
        eval_time: 12m
        exp_alerts:
          - exp_labels: { severity: critical, job: lockstep, run_id: still }
            exp_annotations:
              summary: still has committed no step for five minutes or more.
              runbook_url: docs/reference/runbook.md#lockstepnoprogress

  - name: a worker that is back after a minute, and one that stays away
    interval: 15s
    input_series:
      - series: lockstep_workers{job="lockstep", run_id="back", state="computing"}
        values: 4x8 3x4 4x20
      - series: lockstep_workers_wanted{job="lockstep", run_id="back"}
        values: 4x40
      - series: lockstep_workers{job="lockstep", run_id="away", state="computing"}
        values: 4x8 3x40
      - series: lockstep_workers{job="lockstep", run_id="away", state="ready"}
        values: 0x40
      - series: lockstep_workers_wanted{job="lockstep", run_id="away"}
        values: 4x40
    alert_rule_test:
      - alertname: LockstepWorkerLost
        eval_time: 3m
        exp_alerts: []
      - alertname: LockstepWorkerLost
        eval_time: 5m
        exp_alerts:
          - exp_labels: { severity: warning, job: lockstep, run_id: away }
            exp_annotations:
              summary: away trains with 3 workers, fewer than it was asked to.
              runbook_url: docs/reference/runbook.md#lockstepworkerlost

  - name: a worker with a slow link, one that was slow for a minute, one like the others
    interval: 15s
    input_series:
      - series: lockstep_worker_straggler{job="lockstep", run_id="r", worker="slow", cause="link"}
        values: 0x20 1x60
      - series: lockstep_worker_straggler{job="lockstep", run_id="r", worker="slow", cause="compute"}
        values: 0x80
      - series: lockstep_worker_straggler{job="lockstep", run_id="r", worker="briefly", cause="compute"}
        values: 0x30 1x4 0x46
      - series: lockstep_worker_straggler{job="lockstep", run_id="r", worker="even", cause="compute"}
        values: 0x80
    alert_rule_test:
      - alertname: LockstepStraggler
        eval_time: 7m
        exp_alerts: []
      - alertname: LockstepStraggler
        eval_time: 15m
        exp_alerts:
          - exp_labels: { severity: warning, job: lockstep, run_id: r, worker: slow, cause: link }
            exp_annotations:
              summary: Worker slow of r is late again and again. The cause is its link.
              runbook_url: docs/reference/runbook.md#lockstepstraggler

  - name: recorded shares of time
    interval: 15s
    input_series:
      - series: lockstep_worker_time_seconds_total{job="lockstep", run_id="r", worker="a", part="compute"}
        values: 0+3x20
      - series: lockstep_worker_time_seconds_total{job="lockstep", run_id="r", worker="a", part="waiting"}
        values: 0+1x20
    promql_expr_test:
      # Rounded, since the last bit of a rate differs between versions of Prometheus.
      - expr: round(worker:lockstep_worker_compute:ratio1m * 1000) / 1000
        eval_time: 5m
        exp_samples:
          - labels: '{job="lockstep", run_id="r", worker="a"}'
            value: 0.75

  - name: a run in which a worker was found wrong, and one whose audits all agreed
    interval: 5s
    input_series:
      - series: lockstep_workers_wrong_total{job="lockstep", run_id="spoilt"}
        values: 0x11 1x200
      - series: lockstep_workers_wrong_total{job="lockstep", run_id="fine"}
        values: 0x200
    alert_rule_test:
      - alertname: LockstepWorkerWrong
        eval_time: 45s
        exp_alerts: []
      - alertname: LockstepWorkerWrong
        eval_time: 2m
        exp_alerts:
          - exp_labels: { severity: critical, job: lockstep, run_id: spoilt }
            exp_annotations:
              summary: A worker of spoilt has computed wrong bits. The log and events.jsonl name it.
              runbook_url: docs/reference/runbook.md#lockstepworkerwrong

  - name: runs whose replicas differ, are lost twice or cannot meet, and one that has lost a single loan
    interval: 5s
    input_series:
      - series: lockstep_loans_total{job="lockstep", run_id="spoilt", outcome="differed"}
        values: 0x11 1x200
      - series: lockstep_loans_total{job="lockstep", run_id="preempted", outcome="lost"}
        values: 0x20 1x20 2x200
      - series: lockstep_mesh_paused{job="lockstep", run_id="walled"}
        values: 0x11 1x200
      - series: lockstep_loans_total{job="lockstep", run_id="fine", outcome="lost"}
        values: 0x20 1x200
      - series: lockstep_mesh_paused{job="lockstep", run_id="fine"}
        values: 0x11 1x12 0x200
    alert_rule_test:
      - alertname: LockstepReplicasDiffer
        eval_time: 45s
        exp_alerts: []
      - alertname: LockstepReplicasDiffer
        eval_time: 2m
        exp_alerts:
          - exp_labels: { severity: critical, job: lockstep, run_id: spoilt }
            exp_annotations:
              summary: Replicas of spoilt were not equal, so a machine has changed bits. Their steps were discarded.
              runbook_url: docs/reference/runbook.md#lockstepreplicasdiffer
      - alertname: LockstepLoansLost
        eval_time: 3m
        exp_alerts: []
      - alertname: LockstepLoansLost
        eval_time: 10m
        exp_alerts:
          - exp_labels: { severity: warning, job: lockstep, run_id: preempted }
            exp_annotations:
              summary: preempted loses all of its replicas again and again, and computes their steps twice.
              runbook_url: docs/reference/runbook.md#locksteploanslost
      - alertname: LockstepMeshPaused
        eval_time: 5m
        exp_alerts: []
      - alertname: LockstepMeshPaused
        eval_time: 7m
        exp_alerts:
          - exp_labels: { severity: warning, job: lockstep, run_id: walled }
            exp_annotations:
              summary: The workers of walled cannot train as replicas, so it goes on in a slower star.
              runbook_url: docs/reference/runbook.md#lockstepmeshpaused

  - name: a run that has just met a number that is not finite, and one that has not
    interval: 5s
    input_series:
      - series: lockstep_nonfinite_rounds_total{job="lockstep", run_id="diverged", phase="generator"}
        values: 0x11 1 stale
      - series: lockstep_nonfinite_rounds_total{job="lockstep", run_id="fine", phase="generator"}
        values: 0x200
    alert_rule_test:
      - alertname: LockstepNonFinite
        eval_time: 45s
        exp_alerts: []
      - alertname: LockstepNonFinite
        eval_time: 2m
        exp_alerts:
          - exp_labels: { severity: critical, job: lockstep, run_id: diverged, phase: generator }
            exp_annotations:
              summary: The loss or the gradient of phase generator in diverged was not finite. It was computed once more, and the run may have ended.
              runbook_url: docs/reference/runbook.md#lockstepnonfinite
      - alertname: LockstepNonFinite
        eval_time: 12m
        exp_alerts: []

  - name: a gradient that vanishes, and one that is only small now and then
    interval: 15s
    input_series:
      - series: lockstep_gradient_norm{job="lockstep", run_id="r", phase="generator", network="generator"}
        values: 0.3x10 0.00001x80
      - series: lockstep_gradient_norm{job="lockstep", run_id="r", phase="discriminator", network="discriminator"}
        values: 0.3x10 0.00001x8 0.3x70
    alert_rule_test:
      - alertname: LockstepGradientVanished
        eval_time: 6m
        exp_alerts: []
      - alertname: LockstepGradientVanished
        eval_time: 15m
        exp_alerts:
          - exp_labels: { severity: warning, job: lockstep, run_id: r, phase: generator }
            exp_annotations:
              summary: The gradient of phase generator in r has vanished, so its network learns nothing.
              runbook_url: docs/reference/runbook.md#lockstepgradientvanished

  - name: a run whose images collapse just before its end, and one whose loss blows up and recovers
    interval: 1m
    input_series:
      - series: lockstep_run_collapsed{job="lockstep", run_id="noise", sign="quality"}
        values: 0 0 1 stale
      - series: lockstep_run_collapsed{job="lockstep", run_id="noise", sign="loss"}
        values: 0 0 0 stale
      - series: lockstep_run_collapsed{job="lockstep", run_id="spike", sign="quality"}
        values: 0x5
      - series: lockstep_run_collapsed{job="lockstep", run_id="spike", sign="loss"}
        values: 0 1 1 0 0 0
    alert_rule_test:
      - alertname: LockstepQualityCollapsed
        eval_time: 1m
        exp_alerts: []
      - alertname: LockstepQualityCollapsed
        eval_time: 4m
        exp_alerts:
          - exp_labels: { severity: critical, job: lockstep, run_id: noise }
            exp_annotations:
              summary: The images of noise are noise, have become much worse, or have lost their variety.
              runbook_url: docs/reference/runbook.md#lockstepqualitycollapsed
      - alertname: LockstepLossBlownUp
        eval_time: 2m
        exp_alerts:
          - exp_labels: { severity: critical, job: lockstep, run_id: spike }
            exp_annotations:
              summary: The loss of spike has risen far, and stays high.
              runbook_url: docs/reference/runbook.md#locksteplossblownup
      - alertname: LockstepLossBlownUp
        eval_time: 4m
        exp_alerts: []

  - name: a discriminator that wins, and one that is fooled half the time
    interval: 15s
    input_series:
      - series: lockstep_recipe_metric{job="lockstep", run_id="won", phase="discriminator", name="realScore"}
        values: 0.995x80
      - series: lockstep_recipe_metric{job="lockstep", run_id="won", phase="discriminator", name="fakeScore"}
        values: 0.001x80
      - series: lockstep_recipe_metric{job="lockstep", run_id="even", phase="discriminator", name="realScore"}
        values: 0.55x80
      - series: lockstep_recipe_metric{job="lockstep", run_id="even", phase="discriminator", name="fakeScore"}
        values: 0.45x80
    alert_rule_test:
      - alertname: LockstepDiscriminatorWins
        eval_time: 4m
        exp_alerts: []
      - alertname: LockstepDiscriminatorWins
        eval_time: 12m
        exp_alerts:
          - exp_labels: { severity: warning, job: lockstep, run_id: won }
            exp_annotations:
              summary: The discriminator of won tells every image apart, so the generator learns nothing.
              runbook_url: docs/reference/runbook.md#lockstepdiscriminatorwins

  - name: a run that has not written a checkpoint for 36 minutes, one that writes them, one that never wrote any
    interval: 1m
    input_series:
      - series: lockstep_checkpoint_last_success_timestamp_seconds{job="lockstep", run_id="stale", role="coordinator"}
        values: 60x60
      - series: lockstep_run_step{job="lockstep", run_id="stale", role="coordinator"}
        values: 0+1x60
      - series: lockstep_run_planned_steps{job="lockstep", run_id="stale", role="coordinator"}
        values: 1000x60
      - series: process_start_time_seconds{job="lockstep", run_id="stale", role="coordinator"}
        values: 0x60
      - series: lockstep_checkpoint_last_success_timestamp_seconds{job="lockstep", run_id="fresh", role="coordinator"}
        values: 0+60x60
      - series: lockstep_run_step{job="lockstep", run_id="fresh", role="coordinator"}
        values: 0+1x60
      - series: lockstep_run_planned_steps{job="lockstep", run_id="fresh", role="coordinator"}
        values: 1000x60
      - series: process_start_time_seconds{job="lockstep", run_id="fresh", role="coordinator"}
        values: 0x60
      - series: lockstep_run_step{job="lockstep", run_id="never", role="coordinator"}
        values: 0+1x60
      - series: lockstep_run_planned_steps{job="lockstep", run_id="never", role="coordinator"}
        values: 1000x60
      - series: process_start_time_seconds{job="lockstep", run_id="never", role="coordinator"}
        values: 60x60
    alert_rule_test:
      - alertname: LockstepCheckpointStale
        eval_time: 30m
        exp_alerts: []
      - alertname: LockstepCheckpointStale
        eval_time: 37m
        exp_alerts:
          - exp_labels: { severity: warning, job: lockstep, run_id: stale }
            exp_annotations:
              summary: The newest checkpoint of stale is 36m 0s old. A resume would lose that much work.
              runbook_url: docs/reference/runbook.md#lockstepcheckpointstale
          - exp_labels: { severity: warning, job: lockstep, run_id: never }
            exp_annotations:
              summary: The newest checkpoint of never is 36m 0s old. A resume would lose that much work.
              runbook_url: docs/reference/runbook.md#lockstepcheckpointstale

  - name: a mirror that falls behind, beside one that keeps up
    interval: 1m
    input_series:
      - series: lockstep_mirror_checkpoint_timestamp_seconds{job="lockstep", run_id="behind"}
        values: 60x60
      - series: lockstep_mirror_checkpoint_timestamp_seconds{job="lockstep", run_id="fresh"}
        values: 0+60x60
      - series: lockstep_run_step{job="lockstep", run_id="behind"}
        values: 0+10x60
      - series: lockstep_run_step{job="lockstep", run_id="fresh"}
        values: 0+10x60
      - series: lockstep_run_planned_steps{job="lockstep", run_id="behind"}
        values: 9000x60
      - series: lockstep_run_planned_steps{job="lockstep", run_id="fresh"}
        values: 9000x60
    alert_rule_test:
      - alertname: LockstepMirrorStale
        eval_time: 30m
        exp_alerts: []
      - alertname: LockstepMirrorStale
        eval_time: 37m
        exp_alerts:
          - exp_labels: { severity: warning, job: lockstep, run_id: behind }
            exp_annotations:
              summary: The newest checkpoint in the mirror of behind is 36m 0s old. Losing the machine would lose that much work.
              runbook_url: docs/reference/runbook.md#lockstepmirrorstale

  - name: a checkpoint that could not be written
    interval: 1m
    input_series:
      - series: lockstep_checkpoint_failures_total{job="lockstep", run_id="r"}
        values: 0x5 1x40
    alert_rule_test:
      - alertname: LockstepCheckpointFailing
        eval_time: 4m
        exp_alerts: []
      - alertname: LockstepCheckpointFailing
        eval_time: 8m
        exp_alerts:
          - exp_labels: { severity: critical, job: lockstep, run_id: r }
            exp_annotations:
              summary: r could not write a checkpoint. The one before stays valid.
              runbook_url: docs/reference/runbook.md#lockstepcheckpointfailing
      - alertname: LockstepCheckpointFailing
        eval_time: 30m
        exp_alerts: []
