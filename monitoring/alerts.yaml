# Alerts for Prometheus, for a scrape job named "tapmesh": see docs/how-to/monitor.md.
groups:
  - name: tapmesh
    rules:
      - alert: TapmeshDaemonGone
        expr: up{job="tapmesh"} == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: The tapmesh daemon on {{ $labels.instance }} is not responding.
          description: Tasks keep running, but have no overlay connectivity while the daemon is down. Run "systemctl status tapmesh" on that host.

      - alert: TapmeshNodeDown
        expr: max by (job, node) (tapmesh_node_ready) == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: All managers report node {{ $labels.node }} as down.
          description: Its replicated tasks are rescheduled on other nodes. Run "tapmesh node ls". If the node is permanently gone, run "tapmesh node rm {{ $labels.node }}".

      - alert: TapmeshMajorityLost
        expr: max by (job) (tapmesh_manager_majority) == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: No node sees a majority of the managers.
          description: Services, networks and policies cannot be changed. Run "tapmesh status" to see which managers are down, and start them.

      - alert: TapmeshTunnelClosed
        expr: min by (job, instance, peer, direction) (tapmesh_tunnel_open) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: Tasks on {{ $labels.instance }} and {{ $labels.peer }} cannot communicate.
          description: VXLAN traffic is blocked in direction "{{ $labels.direction }}". Open UDP port 4789 between the nodes. Run "tapmesh doctor" to locate the block.

      - alert: TapmeshUnderlayWithoutAddress
        expr: tapmesh_underlay_ready == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: The underlay address of {{ $labels.instance }} is unavailable.
          description: Run "tapmesh status" on that host for the cause.

      - alert: TapmeshServiceLacksTasks
        expr: >-
          max by (job, service) (tapmesh_service_wanted_tasks - tapmesh_service_running_tasks
          - tapmesh_service_completed_tasks) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Service {{ $labels.service }} is missing {{ $value }} of its desired tasks.
          description: Run "tapmesh service ps --no-trunc {{ $labels.service }}".

      # The excluded reasons also occur on a healthy node.
      - alert: TapmeshFramesDropped
        expr: >-
          sum by (job, instance, reason)
          (rate(tapmesh_dropped_frames_total{reason!~"congestion|no_vtep|ingress_apart|ingress_no_flow|policy_ingress|policy_egress|client_not_allowed"}[5m])) > 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} is dropping {{ printf "%.0f" $value }} frames per second: {{ $labels.reason }}.'
          description: See docs/reference/drop-reasons.md for the cause and the remedy.

      - alert: TapmeshFlowTableNearlyFull
        expr: tapmesh_flows / tapmesh_flows_limit > 0.9
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The flow table on {{ $labels.instance }} is {{ $value | humanizePercentage }} full.
          description: A full table evicts old load-balanced connections to admit new ones. Raise the "plane.flows" setting.

      - alert: TapmeshCertificateEndsSoon
        expr: tapmesh_certificate_expiry_timestamp_seconds - time() < 14 * 86400
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: The certificate of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}.
          description: Automatic renewal requires a reachable manager. Run "tapmesh node ls" and check the daemon log.

      - alert: TapmeshNotSaved
        expr: tapmesh_unsaved_files > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: tapmesh cannot save its state on {{ $labels.instance }}.
          description: Changes are rejected until the state is saved. Run "tapmesh status" to list the files and errors, and check for a full disk.

      - alert: TapmeshHindered
        expr: tapmesh_obstacles > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Host settings on {{ $labels.instance }} prevent a tapmesh feature from working.
          description: Run "tapmesh status" on that host for the cause and the fix.

      - alert: TapmeshFloatingAddressHolders
        expr: sum by (job, address) (tapmesh_floating_address_held) != 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: '{{ $value }} nodes hold the floating address {{ $labels.address }}.'
          description: Run "tapmesh doctor" on a manager.
