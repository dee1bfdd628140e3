# Alert rules for Prometheus: name this file in rule_files, and scrape all nodes as the job "symbolon".
# docs/operate/alerts.md says what to do at each alert. `.ci/alerts` breaks clusters and sees that the right one rings.
groups:
  - name: symbolon
    rules:
      - alert: SymbolonDown
        expr: up{job="symbolon"} == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} does not answer"
          description: "Start the node again, and read the end of its log. The other nodes serve on."
          runbook: docs/operate/alerts.md#node-down

      - alert: SymbolonNotReady
        expr: symbolon_ready == 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} serves nobody ({{ range $i, $is := query (printf `symbolon_not_ready{instance=%q}` $labels.instance) }}{{ if $i }}, {{ end }}{{ $is.Labels.reason }}{{ end }})"
          description: "/readyz of the node says why, in a sentence for each reason."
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
          summary: "the disk of {{ $labels.instance }} refuses writes"
          description: "Make room, or replace the disk. The node tries again each second, and serves as soon as it can write."
          runbook: docs/operate/alerts.md#disk-full-or-failing

      - alert: SymbolonDiskFull
        expr: symbolon_disk_free_bytes < clamp_min(symbolon_database_bytes, 100e6)
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} has {{ $value | humanize1024 }}B left on the disk of its database"
          description: "Make room before the node has to stop: it needs 100 MB, and as much as its database takes."
          runbook: docs/operate/alerts.md#disk-full-or-failing

      - alert: SymbolonCertificate
        expr: symbolon_alarm{alarm=~"certificate_.*"} == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "the certificate of {{ $labels.instance }} needs you: {{ $labels.alarm }}"
          description: "Callers refuse the node, or soon will. Put a new certificate in the place of the old one."
          runbook: docs/operate/alerts.md#certificate-problem

      - alert: SymbolonCertificateEnds
        expr: symbolon_certificate_expires_seconds - time() < 86400
        labels:
          severity: critical
        annotations:
          summary: "the certificate of {{ $labels.instance }} {{ if lt $value 0.0 }}is over{{ else }}ends in {{ $value | humanizeDuration }}{{ end }}"
          description: "Renew it now. A running node takes the new file up within a minute."
          runbook: docs/operate/alerts.md#certificate-problem

      - alert: SymbolonClock
        expr: >-
          max by (job, instance) (abs(symbolon_peer_clock_offset_seconds)) > 3
          or sum by (job, instance) (increase(symbolon_gossip_rejects_total{reason="clock_drift"}[5m])) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "the clocks of {{ $labels.instance }} and another node differ"
          description: "Find the node whose clock is wrong with `symbolon status`, and correct its clock. Beyond 10 s nodes refuse each other."
          runbook: docs/operate/alerts.md#clock-offset

      - alert: SymbolonPeerSilent
        expr: symbolon_peer_info unless on (job, instance, peer) (time() - symbolon_peer_last_exchange_seconds < 120)
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} hears nothing from {{ $labels.name }}"
          description: "Both go on, and agree once they meet again. Look at the network between them, unless {{ $labels.name }} is down."
          runbook: docs/operate/alerts.md#peer-unreachable-or-behind

      - alert: SymbolonPeerBehind
        expr: symbolon_peer_lag_ops * on (job, instance, peer) group_left (name) symbolon_peer_info > 100
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.name }} is {{ $value }} changes behind {{ $labels.instance }}"
          description: "People may be refused there who were let in here. If the two nodes hear each other, the log of {{ $labels.name }} says why it does not take them."
          runbook: docs/operate/alerts.md#peer-unreachable-or-behind

      - alert: SymbolonDiverged
        expr: symbolon_divergences_total > 0
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} and a peer hold different data, and both think that they agree"
          description: "This is a fault of Symbolon or of a disk. Keep the logs, and replace the database of the node that is wrong."
          runbook: docs/operate/alerts.md#data-divergence

      - alert: SymbolonImpersonated
        expr: max_over_time(symbolon_impersonations_total[1h]) > 0
        labels:
          severity: critical
        annotations:
          summary: "somebody else signs in the name of {{ $labels.instance }}"
          description: "Its identity was copied. Unless you run it twice by mistake, put the node out with --compromised."
          runbook: docs/operate/alerts.md#node-impersonated

      - alert: SymbolonInvitationUsedTwice
        expr: symbolon_alarm{alarm="invitation_used_twice"} == 1
        labels:
          severity: critical
        annotations:
          summary: "two nodes joined through one invitation"
          description: "If you know only one of the two, put the other one out."
          runbook: docs/operate/alerts.md#invitation-used-twice

      - alert: SymbolonGuessing
        expr: >-
          sum by (job) (increase(symbolon_sign_ins_total{outcome=~"bad_credentials|too_many_guesses"}[10m])) > 30
          and sum by (job) (increase(symbolon_sign_ins_total{outcome=~"bad_credentials|too_many_guesses"}[10m]))
          > sum by (job) (increase(symbolon_sign_ins_total{outcome="ok"}[10m]))
        labels:
          severity: warning
        annotations:
          summary: "{{ printf `%.0f` $value }} wrong passwords within 10 minutes, more than sign-ins"
          description: "Somebody guesses at passwords. `symbolon audit --since 1` shows from where, and at whom."
          runbook: docs/operate/alerts.md#password-guessing

      - alert: SymbolonNobodyToAsk
        expr: sum by (job, instance, way) (increase(symbolon_sign_ins_total{outcome=~"directory_silent|provider_silent"}[10m])) > 0
        labels:
          severity: critical
        annotations:
          summary: "people cannot sign in at {{ $labels.instance }}, since the {{ $labels.way }} does not answer"
          description: "Look at the directory or the other provider, and at the way to it. Whoever is signed in stays so."
          runbook: docs/operate/alerts.md#directory-or-provider-unreachable
