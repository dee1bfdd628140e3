# Alert rules for Prometheus: list this file in rule_files, and scrape all nodes as the job "symbolon".
# docs/operate/alerts.md has a runbook for each alert. `node/e2e/alerts` injects faults and checks that the expected alerts fire.
groups:
  - name: symbolon
    rules:
      - alert: SymbolonDown
        expr: up{job="symbolon"} == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} is unreachable"
          description: "Restart the node, and check its most recent log entries for the cause. The other nodes keep serving requests."
          runbook: docs/operate/alerts.md#node-down

      - alert: SymbolonNotReady
        expr: symbolon_ready == 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} is not ready ({{ range $i, $is := query (printf `symbolon_not_ready{instance=%q}` $labels.instance) }}{{ if $i }}, {{ end }}{{ $is.Labels.reason }}{{ end }})"
          description: "The node's /readyz endpoint explains each reason."
          runbook: docs/operate/alerts.md#node-not-ready

      - alert: SymbolonUnconfirmed
        expr: symbolon_alarm{alarm="unconfirmed"} == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "the database of {{ $labels.instance }} was lost or restored, and no peer has confirmed it"
          description: "Start a peer with an intact database. If none is left, use `symbolon restore` or `symbolon node accept-database`."
          runbook: docs/operate/alerts.md#database-unconfirmed

      - alert: SymbolonDiskRefuses
        expr: increase(symbolon_persist_errors_total[5m]) > 0
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} cannot write to its disk"
          description: "Free up space or replace the disk. The node retries every second, and resumes serving as soon as a write succeeds."
          runbook: docs/operate/alerts.md#disk-full-or-failing

      - alert: SymbolonDiskFull
        expr: symbolon_disk_free_bytes < clamp_min(symbolon_database_bytes, 100e6)
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} has {{ $value | humanize1024 }}B free on its database disk"
          description: "Free up space before writes fail. The free space should be at least 100 MB or the size of the database, whichever is larger."
          runbook: docs/operate/alerts.md#disk-full-or-failing

      - alert: SymbolonCertificate
        expr: symbolon_alarm{alarm=~"certificate_.*"} == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} has a TLS certificate problem: {{ $labels.alarm }}"
          description: "The node's certificate is invalid, expires soon or cannot be renewed. Its /readyz endpoint describes the problem."
          runbook: docs/operate/alerts.md#certificate-problem

      - alert: SymbolonCertificateEnds
        expr: symbolon_certificate_expiry_timestamp_seconds - time() < 86400
        labels:
          severity: critical
        annotations:
          summary: "the TLS certificate of {{ $labels.instance }} {{ if lt $value 0.0 }}has expired{{ else }}expires in {{ $value | humanizeDuration }}{{ end }}"
          description: "Renew the certificate now. A running node loads the new file within a minute."
          runbook: docs/operate/alerts.md#certificate-problem

      - alert: SymbolonAcmeFailing
        expr: symbolon_alarm{alarm="acme_failed"} == 1
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} cannot obtain an ACME certificate"
          description: "The node keeps its current certificate and retries. Its log names the cause."
          runbook: docs/operate/alerts.md#acme-orders-failing

      - alert: SymbolonRemovalUnconfirmed
        # Every node raises this alarm, and has already waited for four minutes.
        expr: max by (job) (symbolon_alarm{alarm="removal_unconfirmed"}) == 1
        labels:
          severity: critical
        annotations:
          summary: "a user who lost access may still be active in a provisioned app"
          description: "Run `symbolon status` for the user, the app and the cause."
          runbook: docs/operate/alerts.md#removal-unconfirmed

      - alert: SymbolonDelivery
        # Every node raises these alarms.
        expr: max by (job, alarm) (symbolon_alarm{alarm=~"delivery_.*"}) == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "a SCIM app or a webhook is not receiving changes: {{ $labels.alarm }}"
          description: "Run `symbolon provisioning list` and `symbolon webhook list` for the cause."
          runbook: docs/operate/alerts.md#deliveries-failing-or-paused

      - alert: SymbolonClock
        expr: >-
          max by (job, instance) (abs(symbolon_peer_clock_offset_seconds)) > 3
          or sum by (job, instance) (increase(symbolon_gossip_rejects_total{reason="clock_drift"}[5m])) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "clock skew detected between {{ $labels.instance }} and a peer"
          description: "Run `symbolon status` to find the node whose clock is wrong, and correct it. By default, nodes reject each other's messages if their clocks differ by more than 10 seconds."
          runbook: docs/operate/alerts.md#clock-offset

      - alert: SymbolonPeerSilent
        expr: symbolon_peer_info unless on (job, instance, peer) (time() - symbolon_peer_last_exchange_seconds < 120)
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} cannot reach {{ $labels.name }}"
          description: "Check that {{ $labels.name }} is running, then check the network between the nodes. Running nodes keep serving requests and will sync when the connection returns."
          runbook: docs/operate/alerts.md#peer-unreachable-or-behind

      - alert: SymbolonPeerBehind
        expr: >-
          (
            symbolon_peer_lag_changes > 100
            or (symbolon_peer_lag_changes > 0 and symbolon_peer_consecutive_failures > 0)
          ) * on (job, instance, peer) group_left (name) symbolon_peer_info
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.name }} is {{ $value }} changes behind {{ $labels.instance }}"
          description: "Until {{ $labels.name }} catches up, it may accept revoked tokens, or reject users that {{ $labels.instance }} accepts. If the nodes can reach each other, check the log of {{ $labels.name }} to see why it rejects the changes."
          runbook: docs/operate/alerts.md#peer-unreachable-or-behind

      - alert: SymbolonDiverged
        expr: symbolon_divergences_total > 0
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} and a peer have applied the same changes but have different data"
          description: "This indicates a bug in Symbolon or disk corruption. Save the logs, and replace the database of the node that differs."
          runbook: docs/operate/alerts.md#data-divergence

      - alert: SymbolonImpersonated
        expr: max_over_time(symbolon_impersonations_total[1h]) > 0
        labels:
          severity: critical
        annotations:
          summary: "another process is signing messages as {{ $labels.instance }}"
          description: "The node's identity was copied. If you started the node twice, stop one copy. Otherwise, expel the node with `symbolon node expel --compromised`."
          runbook: docs/operate/alerts.md#node-impersonated

      - alert: SymbolonInvitationUsedTwice
        expr: symbolon_alarm{alarm="invitation_used_twice"} == 1
        labels:
          severity: critical
        annotations:
          summary: "two nodes joined with the same invitation"
          description: "Run `symbolon node list`, and expel any node that you do not recognize."
          runbook: docs/operate/alerts.md#invitation-used-twice

      - alert: SymbolonGuessing
        expr: >-
          sum by (job) (increase(symbolon_sign_ins_total{outcome=~"bad_credentials|too_many_guesses"}[10m])) > 30
          and sum by (job) (increase(symbolon_sign_ins_total{outcome=~"bad_credentials|too_many_guesses"}[10m]))
          > sum by (job) (increase(symbolon_sign_ins_total{outcome="ok"}[10m]))
        labels:
          severity: warning
        annotations:
          summary: "{{ printf `%.0f` $value }} failed password attempts in 10 minutes, outnumbering successful sign-ins"
          description: "This may be a password-guessing attack. `symbolon audit --since 1h` shows the source addresses and the targeted users."
          runbook: docs/operate/alerts.md#password-guessing

      - alert: SymbolonSignInsBusy
        # The LDAP series appears only with its first refusal, which `increase` would miss.
        expr: >-
          sum by (job, instance) (
          increase(symbolon_sign_ins_total{outcome="busy"}[10m])
          or (symbolon_ldap_requests_total{result="busy"} unless symbolon_ldap_requests_total{result="busy"} offset 10m)
          or increase(symbolon_ldap_requests_total{result="busy"}[10m])) > 0
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} is refusing sign-ins because it is overloaded"
          description: "Check for a password-guessing attack. If the load is legitimate, raise `limits.password_hashes` or add a node."
          runbook: docs/operate/alerts.md#sign-ins-refused-as-busy

      - alert: SymbolonDirectoryUsersMissing
        expr: symbolon_alarm{alarm="directory_users_missing"} == 1
        labels:
          severity: critical
        annotations:
          summary: "too many users are missing from the directory, so {{ $labels.instance }} does not sign them out"
          description: "Run `symbolon directory recheck` for details. Removed users keep their sessions until you fix the search or confirm the removal."
          runbook: docs/operate/alerts.md#directory-users-missing

      - alert: SymbolonDirectoryMembershipsMissing
        expr: symbolon_alarm{alarm="directory_memberships_missing"} == 1
        labels:
          severity: critical
        annotations:
          summary: "the directory returns no group memberships to {{ $labels.instance }}"
          description: "Run `symbolon directory recheck` for details. Users keep their groups until they sign in or you confirm the removal."
          runbook: docs/operate/alerts.md#directory-memberships-missing

      - alert: SymbolonNobodyToAsk
        expr: sum by (job, instance, way) (increase(symbolon_sign_ins_total{outcome=~"directory_silent|provider_silent"}[10m])) > 0
        labels:
          severity: critical
        annotations:
          summary: "users cannot sign in at {{ $labels.instance }} because the {{ $labels.way }} is unreachable"
          description: "Check the LDAP directory or upstream provider, and the network path to it. Existing sessions are unaffected."
          runbook: docs/operate/alerts.md#directory-or-provider-unreachable

      - alert: SymbolonAlarm
        # Selects every alarm that no rule above selects, including those of later releases.
        expr: >-
          symbolon_alarm{alarm!~"unconfirmed|certificate_.*|acme_failed|removal_unconfirmed|delivery_.*|invitation_used_twice|directory_users_missing|directory_memberships_missing"} == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} has raised the alarm {{ $labels.alarm }}"
          description: "The node's /readyz endpoint describes the alarm, and docs/reference/readiness.md lists its remedy."
          runbook: docs/operate/alerts.md#other-alarms
