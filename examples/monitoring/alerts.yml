# Prometheus alert rules for the metrics of the clients: see docs/monitoring.md.
# The rules for stuck locks, jobs and servers are in docs/operating.md.
#
# Refusals are normal in the classes cache, job and leader, and so are long holds in the last two.
# Clients before 0.1.2 have no tenure_granted_total, so their acquisitions stand in for it.
groups:
  - name: tenure-clients
    rules:
      # increase() would miss the first loss of a process whose counter appears only then.
      - alert: TenureLeaseLost
        expr: sum by (class) (tenure_lost_total - tenure_lost_total offset 5m >= 0 or tenure_lost_total) > 0
        annotations:
          summary: A lease of the class {{ $labels.class }} was lost, so work may have overlapped. The program's log has the key and the reason; in Node.js, set onEvent.
      - alert: TenureRenewalsFail
        expr: sum by (class) (rate(tenure_renewal_failed_total[2m])) > 0
        for: 5m
        annotations:
          summary: Renewals of the class {{ $labels.class }} keep failing, so leases may be lost. The program's log has the key and the cause; in Node.js, set onEvent. Run tenure doctor.
      - alert: TenureLockUnavailable
        expr: |
          sum by (class) (rate(tenure_refused_total{reason="unavailable"}[2m])) > 0
          unless sum by (class) (rate(tenure_refused_total{reason="unavailable"}[2m]))
            <= 0.05 * sum by (class) (rate(tenure_granted_total[2m]) or rate(tenure_acquired_total[2m]))
        for: 5m
        annotations:
          summary: Calls for the class {{ $labels.class }} get no usable answer from the servers. Their errors name the key and the cause. Run tenure doctor.
      - alert: TenureLockOverloaded
        expr: |
          sum by (class) (rate(tenure_refused_total{class!~"cache|job|leader", reason="busy"}[2m])) > 1
          unless sum by (class) (rate(tenure_refused_total{reason="busy"}[2m]))
            <= sum by (class) (rate(tenure_granted_total[2m]) or rate(tenure_acquired_total[2m]))
        for: 5m
        annotations:
          summary: Most calls for the class {{ $labels.class }} are refused as busy. The errors of calls that time out name the key. Or run tenure list a few times, and look for a key that is always there.
      # One burst of refusals leaves the window before `for` has passed.
      - alert: TenureLockNotGranted
        expr: |
          sum by (class, reason) (rate(tenure_refused_total{class!~"job|leader"}[10m])) > 0
          unless on (class) sum by (class) (rate(tenure_granted_total[10m]) or rate(tenure_acquired_total[10m])) > 0
        for: 11m
        annotations:
          summary: Every call for the class {{ $labels.class }} is refused as {{ $labels.reason }}. If busy, tenure list shows the key and its holder. If unavailable, run tenure doctor.
      # In this rule and the next, the second part covers classes with too few events for five minutes.
      - alert: TenureSlowAcquisition
        expr: |
          histogram_quantile(0.99, sum by (class, le) (rate(tenure_wait_seconds_bucket{class!~"job|leader"}[5m]))) > 10
          or histogram_quantile(0.5, sum by (class, le) (rate(tenure_wait_seconds_bucket{class!~"job|leader"}[1h]))) > 10
            and sum by (class) (increase(tenure_wait_seconds_count[1h])) > 2.5
        for: 10m
        annotations:
          summary: Acquisitions of the class {{ $labels.class }} take more than 10 s. In tenure list, look at the column LONGEST WAIT.
      - alert: TenureLongHold
        expr: |
          histogram_quantile(0.99, sum by (class, le) (rate(tenure_hold_seconds_bucket{class!~"job|leader"}[5m]))) > 60
          or histogram_quantile(0.5, sum by (class, le) (rate(tenure_hold_seconds_bucket{class!~"job|leader"}[1h]))) > 60
            and sum by (class) (increase(tenure_hold_seconds_count[1h])) > 2.5
        for: 10m
        annotations:
          summary: Holds of the class {{ $labels.class }} last more than a minute. In tenure list, look at the column HELD.
