# Tests of alerts.yml without a cluster: `promtool test rules alerts.test.yml`.
rule_files:
  - alerts.yml
evaluation_interval: 15s

tests:
  - name: in a healthy hour nothing rings, though people mistype their passwords
    interval: 15s
    input_series:
      - series: 'up{job="symbolon", instance="n1"}'
        values: '1x240'
      - series: 'symbolon_ready{job="symbolon", instance="n1"}'
        values: '1x240'
      - series: 'symbolon_persist_errors_total{job="symbolon", instance="n1"}'
        values: '0x240'
      - series: 'symbolon_divergences_total{job="symbolon", instance="n1"}'
        values: '0x240'
      - series: 'symbolon_impersonations_total{job="symbolon", instance="n1"}'
        values: '0x240'
      - series: 'symbolon_database_bytes{job="symbolon", instance="n1"}'
        values: '2000000+100x240'
      - series: 'symbolon_disk_free_bytes{job="symbolon", instance="n1"}'
        values: '9000000000-100x240'
      - series: 'symbolon_certificate_expiry_timestamp_seconds{job="symbolon", instance="n1"}'
        values: '7776000x240'
      - series: 'symbolon_gossip_rejects_total{job="symbolon", instance="n1", reason="clock_drift"}'
        values: '0x240'
      - series: 'symbolon_sign_ins_total{job="symbolon", instance="n1", way="password", outcome="ok"}'
        values: '0+3x240'
      - series: 'symbolon_sign_ins_total{job="symbolon", instance="n1", way="password", outcome="bad_credentials"}'
        values: '0+1x240'
      - series: 'symbolon_sign_ins_total{job="symbolon", instance="n1", way="directory", outcome="directory_silent"}'
        values: '0x240'
      - series: 'symbolon_peer_info{job="symbolon", instance="n1", peer="n2", name="n2"}'
        values: '1x240'
      - series: 'symbolon_peer_last_exchange_seconds{job="symbolon", instance="n1", peer="n2"}'
        values: '0+15x240'
      - series: 'symbolon_peer_lag_ops{job="symbolon", instance="n1", peer="n2"}'
        values: '0 3 0 1 0x236'
      - series: 'symbolon_peer_clock_offset_seconds{job="symbolon", instance="n1", peer="n2"}'
        values: '0.004x240'
      - series: 'up{job="symbolon", instance="n2"}'
        values: '1x240'
      - series: 'symbolon_ready{job="symbolon", instance="n2"}'
        values: '1x240'
      - series: 'symbolon_persist_errors_total{job="symbolon", instance="n2"}'
        values: '0x240'
      - series: 'symbolon_divergences_total{job="symbolon", instance="n2"}'
        values: '0x240'
      - series: 'symbolon_impersonations_total{job="symbolon", instance="n2"}'
        values: '0x240'
      - series: 'symbolon_database_bytes{job="symbolon", instance="n2"}'
        values: '2000000+100x240'
      - series: 'symbolon_disk_free_bytes{job="symbolon", instance="n2"}'
        values: '9000000000-100x240'
      - series: 'symbolon_certificate_expiry_timestamp_seconds{job="symbolon", instance="n2"}'
        values: '7776000x240'
      - series: 'symbolon_gossip_rejects_total{job="symbolon", instance="n2", reason="clock_drift"}'
        values: '0x240'
      - series: 'symbolon_sign_ins_total{job="symbolon", instance="n2", way="password", outcome="ok"}'
        values: '0+3x240'
      - series: 'symbolon_sign_ins_total{job="symbolon", instance="n2", way="password", outcome="bad_credentials"}'
        values: '0+1x240'
      - series: 'symbolon_sign_ins_total{job="symbolon", instance="n2", way="directory", outcome="directory_silent"}'
        values: '0x240'
      - series: 'symbolon_peer_info{job="symbolon", instance="n2", peer="n1", name="n1"}'
        values: '1x240'
      - series: 'symbolon_peer_last_exchange_seconds{job="symbolon", instance="n2", peer="n1"}'
        values: '0+15x240'
      - series: 'symbolon_peer_lag_ops{job="symbolon", instance="n2", peer="n1"}'
        values: '0 3 0 1 0x236'
      - series: 'symbolon_peer_clock_offset_seconds{job="symbolon", instance="n2", peer="n1"}'
        values: '0.004x240'
    promql_expr_test:
      - expr: count_over_time(ALERTS{alertstate="firing"}[1h])
        eval_time: 1h
        exp_samples: []

  - name: a certificate alerts on its last day
    interval: 15s
    input_series:
      - series: 'symbolon_certificate_expiry_timestamp_seconds{job="symbolon", instance="n1"}'
        values: '3660x8'
      - series: 'symbolon_certificate_expiry_timestamp_seconds{job="symbolon", instance="n2"}'
        values: '90000x8'
    alert_rule_test:
      - alertname: SymbolonCertificateEnds
        eval_time: 1m
        exp_alerts:
          - exp_labels: {job: symbolon, instance: n1, severity: critical}
            exp_annotations:
              summary: "the TLS certificate of n1 expires in 1h 0m 0s"
              description: "Renew the certificate now. A running node loads the new file within a minute."
              runbook: docs/operate/alerts.md#certificate-problem

  - name: lag includes revocations, and a small lag alerts only while replication fails
    interval: 1m
    input_series:
      - series: 'symbolon_peer_info{job="symbolon", instance="n1", peer="failing", name="failing"}'
        values: '1x15'
      - series: 'symbolon_peer_lag_ops{job="symbolon", instance="n1", peer="failing"}'
        values: '0x15'
      - series: 'symbolon_peer_lag_changes{job="symbolon", instance="n1", peer="failing"}'
        values: '7x15'
      - series: 'symbolon_peer_consecutive_failures{job="symbolon", instance="n1", peer="failing"}'
        values: '3x15'
      - series: 'symbolon_peer_info{job="symbolon", instance="n1", peer="backlog", name="backlog"}'
        values: '1x15'
      - series: 'symbolon_peer_lag_ops{job="symbolon", instance="n1", peer="backlog"}'
        values: '0x15'
      - series: 'symbolon_peer_lag_changes{job="symbolon", instance="n1", peer="backlog"}'
        values: '120x15'
      - series: 'symbolon_peer_consecutive_failures{job="symbolon", instance="n1", peer="backlog"}'
        values: '0x15'
      - series: 'symbolon_peer_info{job="symbolon", instance="n1", peer="busy", name="busy"}'
        values: '1x15'
      - series: 'symbolon_peer_lag_ops{job="symbolon", instance="n1", peer="busy"}'
        values: '0x15'
      - series: 'symbolon_peer_lag_changes{job="symbolon", instance="n1", peer="busy"}'
        values: '7x15'
      - series: 'symbolon_peer_consecutive_failures{job="symbolon", instance="n1", peer="busy"}'
        values: '0x15'
    alert_rule_test:
      - alertname: SymbolonPeerBehind
        eval_time: 11m
        exp_alerts:
          - exp_labels: {job: symbolon, instance: n1, peer: failing, name: failing, severity: warning}
            exp_annotations:
              summary: "failing is 7 changes behind n1"
              description: "Until failing catches up, it may accept revoked tokens, or reject users that n1 accepts. If the nodes can reach each other, check the log of failing to see why it rejects the changes."
              runbook: docs/operate/alerts.md#peer-unreachable-or-behind
          - exp_labels: {job: symbolon, instance: n1, peer: backlog, name: backlog, severity: warning}
            exp_annotations:
              summary: "backlog is 120 changes behind n1"
              description: "Until backlog catches up, it may accept revoked tokens, or reject users that n1 accepts. If the nodes can reach each other, check the log of backlog to see why it rejects the changes."
              runbook: docs/operate/alerts.md#peer-unreachable-or-behind

  - name: failing ACME orders alert after an hour, but not if a retry succeeds
    interval: 1m
    input_series:
      - series: 'symbolon_alarm{job="symbolon", instance="n1", alarm="acme_failed"}'
        values: '1x70'
      - series: 'symbolon_alarm{job="symbolon", instance="n2", alarm="acme_failed"}'
        values: '1x40 stale'
    alert_rule_test:
      - alertname: SymbolonAcmeFailing
        eval_time: 30m
        exp_alerts: []
      - alertname: SymbolonAcmeFailing
        eval_time: 65m
        exp_alerts:
          - exp_labels: {job: symbolon, instance: n1, alarm: acme_failed, severity: warning}
            exp_annotations:
              summary: "n1 cannot obtain an ACME certificate"
              description: "The node keeps its current certificate and retries. Its log names the cause."
              runbook: docs/operate/alerts.md#acme-orders-failing

  - name: an unconfirmed removal alerts at once
    interval: 1m
    input_series:
      - series: 'symbolon_alarm{job="symbolon", instance="n1", alarm="removal_unconfirmed"}'
        values: '1x10'
    alert_rule_test:
      - alertname: SymbolonRemovalUnconfirmed
        eval_time: 1m
        exp_alerts:
          - exp_labels: {job: symbolon, severity: critical}
            exp_annotations:
              summary: "a user who lost access may still be active in a provisioned app"
              description: "Run `symbolon status` for the user, the app and the cause."
              runbook: docs/operate/alerts.md#removal-unconfirmed

  - name: failing deliveries alert once for the whole cluster
    interval: 1m
    input_series:
      - series: 'symbolon_alarm{job="symbolon", instance="n1", alarm="delivery_failing"}'
        values: '1x10'
      - series: 'symbolon_alarm{job="symbolon", instance="n2", alarm="delivery_failing"}'
        values: '1x10'
    alert_rule_test:
      - alertname: SymbolonDelivery
        eval_time: 2m
        exp_alerts: []
      - alertname: SymbolonDelivery
        eval_time: 8m
        exp_alerts:
          - exp_labels: {job: symbolon, alarm: delivery_failing, severity: warning}
            exp_annotations:
              summary: "a SCIM app or a webhook is not receiving changes: delivery_failing"
              description: "Run `symbolon provisioning list` and `symbolon webhook list` for the cause."
              runbook: docs/operate/alerts.md#deliveries-failing-or-paused

  - name: data that differ ring
    interval: 15s
    input_series:
      - series: 'symbolon_divergences_total{job="symbolon", instance="n1"}'
        values: '0 0 1x20'
    alert_rule_test:
      - alertname: SymbolonDiverged
        eval_time: 1m
        exp_alerts:
          - exp_labels: {job: symbolon, instance: n1, severity: critical}
            exp_annotations:
              summary: "n1 and a peer have applied the same changes but have different data"
              description: "This indicates a bug in Symbolon or disk corruption. Save the logs, and replace the database of the node that differs."
              runbook: docs/operate/alerts.md#data-divergence

  - name: an invitation that two nodes used rings until one of them is out
    interval: 15s
    input_series:
      - series: 'symbolon_alarm{job="symbolon", instance="n1", alarm="invitation_used_twice"}'
        values: '1x8 stale'
    alert_rule_test:
      - alertname: SymbolonInvitationUsedTwice
        eval_time: 1m
        exp_alerts:
          - exp_labels: {job: symbolon, instance: n1, severity: critical, alarm: invitation_used_twice}
            exp_annotations:
              summary: "two nodes joined with the same invitation"
              description: "Run `symbolon node list`, and expel any node that you do not recognize."
              runbook: docs/operate/alerts.md#invitation-used-twice
      - alertname: SymbolonInvitationUsedTwice
        eval_time: 5m
        exp_alerts: []

  - name: missing directory users alert until the alarm clears
    interval: 15s
    input_series:
      - series: 'symbolon_alarm{job="symbolon", instance="n1", alarm="directory_users_missing"}'
        values: '1x8 stale'
    alert_rule_test:
      - alertname: SymbolonDirectoryUsersMissing
        eval_time: 1m
        exp_alerts:
          - exp_labels: {job: symbolon, instance: n1, severity: critical, alarm: directory_users_missing}
            exp_annotations:
              summary: "too many users are missing from the directory, so n1 does not sign them out"
              description: "Run `symbolon directory recheck` for details. Removed users keep their sessions until you fix the search or confirm the removal."
              runbook: docs/operate/alerts.md#directory-users-missing
      - alertname: SymbolonDirectoryUsersMissing
        eval_time: 5m
        exp_alerts: []

  - name: missing directory memberships alert until the alarm clears
    interval: 15s
    input_series:
      - series: 'symbolon_alarm{job="symbolon", instance="n1", alarm="directory_memberships_missing"}'
        values: '1x8 stale'
    alert_rule_test:
      - alertname: SymbolonDirectoryMembershipsMissing
        eval_time: 1m
        exp_alerts:
          - exp_labels: {job: symbolon, instance: n1, severity: critical, alarm: directory_memberships_missing}
            exp_annotations:
              summary: "the directory returns no group memberships to n1"
              description: "Run `symbolon directory recheck` for details. Users keep their groups until they sign in or you confirm the removal."
              runbook: docs/operate/alerts.md#directory-memberships-missing
      - alertname: SymbolonDirectoryMembershipsMissing
        eval_time: 5m
        exp_alerts: []

  - name: an unconfirmed database alerts after a minute, until it is confirmed
    interval: 15s
    input_series:
      - series: 'symbolon_alarm{job="symbolon", instance="n1", alarm="unconfirmed"}'
        values: '1x8 stale'
    alert_rule_test:
      - alertname: SymbolonUnconfirmed
        eval_time: 30s
        exp_alerts: []
      - alertname: SymbolonUnconfirmed
        eval_time: 2m
        exp_alerts:
          - exp_labels: {job: symbolon, instance: n1, severity: critical, alarm: unconfirmed}
            exp_annotations:
              summary: "the database of n1 was lost or restored, and no peer has confirmed it"
              description: "Start a peer with an intact database. If none is left, use `symbolon restore` or `symbolon node accept-database`."
              runbook: docs/operate/alerts.md#database-unconfirmed
      - alertname: SymbolonUnconfirmed
        eval_time: 5m
        exp_alerts: []

  - name: one burst of refused sign-ins or binds alerts for ten minutes
    interval: 1m
    input_series:
      - series: 'symbolon_sign_ins_total{job="symbolon", instance="n1", way="password", outcome="busy"}'
        values: '0 0 40x20'
      - series: 'symbolon_ldap_requests_total{job="symbolon", instance="n2", operation="bind", result="busy"}'
        values: '_ _ 40x20'
    alert_rule_test:
      - alertname: SymbolonSignInsBusy
        eval_time: 5m
        exp_alerts:
          - exp_labels: {job: symbolon, instance: n1, severity: warning}
            exp_annotations:
              summary: "n1 is refusing sign-ins because it is overloaded"
              description: "Check for a password-guessing attack. If the load is legitimate, raise `limits.password_hashes` or add a node."
              runbook: docs/operate/alerts.md#sign-ins-refused-as-busy
          - exp_labels: {job: symbolon, instance: n2, severity: warning}
            exp_annotations:
              summary: "n2 is refusing sign-ins because it is overloaded"
              description: "Check for a password-guessing attack. If the load is legitimate, raise `limits.password_hashes` or add a node."
              runbook: docs/operate/alerts.md#sign-ins-refused-as-busy
      - alertname: SymbolonSignInsBusy
        eval_time: 15m
        exp_alerts: []

  - name: an alarm without a rule of its own alerts until it clears
    interval: 1m
    input_series:
      - series: 'symbolon_alarm{job="symbolon", instance="n1", alarm="backup_failed"}'
        values: '1x10 stale'
      - series: 'symbolon_alarm{job="symbolon", instance="n2", alarm="unconfirmed"}'
        values: '1x10 stale'
    alert_rule_test:
      - alertname: SymbolonAlarm
        eval_time: 6m
        exp_alerts:
          - exp_labels: {job: symbolon, instance: n1, alarm: backup_failed, severity: warning}
            exp_annotations:
              summary: "n1 has raised the alarm backup_failed"
              description: "The node's /readyz endpoint describes the alarm, and docs/reference/readiness.md lists its remedy."
              runbook: docs/operate/alerts.md#other-alarms
      - alertname: SymbolonAlarm
        eval_time: 12m
        exp_alerts: []
