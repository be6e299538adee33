# promtool test rules monitoring/alerts.test.yaml
rule_files: [alerts.yaml]
evaluation_interval: 1m
tests:
  - name: a service is missing a task for longer than an update takes
    interval: 1m
    input_series:
      - {series: 'tapmesh_service_wanted_tasks{job="tapmesh",instance="node1",service="web"}', values: '3x20'}
      - {series: 'tapmesh_service_running_tasks{job="tapmesh",instance="node1",service="web"}', values: '3 3 2x18'}
      - {series: 'tapmesh_service_completed_tasks{job="tapmesh",instance="node1",service="web"}', values: '0x20'}
      - {series: 'tapmesh_service_wanted_tasks{job="tapmesh",instance="node1",service="once"}', values: '1x20'}
      - {series: 'tapmesh_service_running_tasks{job="tapmesh",instance="node1",service="once"}', values: '0x20'}
      - {series: 'tapmesh_service_completed_tasks{job="tapmesh",instance="node1",service="once"}', values: '1x20'}
    alert_rule_test:
      - {eval_time: 6m, alertname: TapmeshServiceLacksTasks}
      - eval_time: 8m
        alertname: TapmeshServiceLacksTasks
        exp_alerts:
          - exp_labels: {job: tapmesh, service: web, severity: warning}
            exp_annotations:
              summary: Service web is missing 1 of its desired tasks.
              description: Run "tapmesh service ps --no-trunc web".

  - name: increasing drops alert, routine ones do not
    interval: 1m
    input_series:
      - {series: 'tapmesh_dropped_frames_total{job="tapmesh",instance="node1",reason="tap_full"}', values: '0+600x20'}
      - {series: 'tapmesh_dropped_frames_total{job="tapmesh",instance="node1",reason="no_vtep"}', values: '0+600x20'}
      - {series: 'tapmesh_dropped_frames_total{job="tapmesh",instance="node1",reason="malformed"}', values: '7x20'}
    alert_rule_test:
      - eval_time: 12m
        alertname: TapmeshFramesDropped
        exp_alerts:
          - exp_labels: {job: tapmesh, instance: node1, reason: tap_full, severity: warning}
            exp_annotations:
              summary: 'node1 is dropping 10 frames per second: tap_full.'
              description: See docs/reference/drop-reasons.md for the cause and the remedy.

  - name: one node loses the majority, and later all do
    interval: 1m
    input_series:
      - {series: 'tapmesh_manager_majority{job="tapmesh",instance="node1"}', values: '1 0x10'}
      - {series: 'tapmesh_manager_majority{job="tapmesh",instance="node2"}', values: '1x5 0x5'}
    alert_rule_test:
      - eval_time: 5m
        alertname: TapmeshMajorityLost
      - eval_time: 10m
        alertname: TapmeshMajorityLost
        exp_alerts:
          - exp_labels: {job: tapmesh, severity: critical}
            exp_annotations:
              summary: No node sees a majority of the managers.
              description: Services, networks and policies cannot be changed. Run "tapmesh status" to see which managers are down, and start them.

  - name: a node is down for all managers, another for only one
    interval: 1m
    input_series:
      - {series: 'tapmesh_node_ready{job="tapmesh",instance="node1",node="node3"}', values: '1 0x10'}
      - {series: 'tapmesh_node_ready{job="tapmesh",instance="node2",node="node3"}', values: '1 0x10'}
      - {series: 'tapmesh_node_ready{job="tapmesh",instance="node1",node="node2"}', values: '1 0x10'}
      - {series: 'tapmesh_node_ready{job="tapmesh",instance="node2",node="node2"}', values: '1x11'}
    alert_rule_test:
      - eval_time: 5m
        alertname: TapmeshNodeDown
        exp_alerts:
          - exp_labels: {job: tapmesh, node: node3, severity: critical}
            exp_annotations:
              summary: All managers report node node3 as down.
              description: Its replicated tasks are rescheduled on other nodes. Run "tapmesh node ls". If the node is permanently gone, run "tapmesh node rm node3".

  - name: a floating address moves, and later has no holder
    interval: 1m
    input_series:
      - {series: 'tapmesh_floating_address_held{job="tapmesh",instance="node1",address="192.0.2.10"}', values: '1 0x9'}
      - {series: 'tapmesh_floating_address_held{job="tapmesh",instance="node2",address="192.0.2.10"}', values: '0 0 1 1 0x6'}
    alert_rule_test:
      - {eval_time: 2m, alertname: TapmeshFloatingAddressHolders}
      - eval_time: 6m
        alertname: TapmeshFloatingAddressHolders
        exp_alerts:
          - exp_labels: {job: tapmesh, address: 192.0.2.10, severity: critical}
            exp_annotations:
              summary: 0 nodes hold the floating address 192.0.2.10.
              description: Run "tapmesh doctor" on a manager.
