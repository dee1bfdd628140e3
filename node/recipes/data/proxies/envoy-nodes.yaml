- name: <<name>>-nodes
  type: STRICT_DNS
  dns_lookup_family: V4_PREFERRED
  connect_timeout: 1s
  health_checks:
    - http_health_check: {path: /readyz}
      interval: 1s
      no_traffic_interval: 1s
      timeout: 1s
      healthy_threshold: 1
      unhealthy_threshold: 1
  # ext_authz has no timeout per attempt, so only this repeats a check that was sent to a dead machine.
  close_connections_on_host_health_failure: true
  # By default, Envoy retries only three requests at a time.
  circuit_breakers: {thresholds: [{max_retries: 1024}]}
  # By default, Envoy ignores health checks once half of the nodes fail them.
  common_lb_config: {healthy_panic_threshold: {value: 1}}
  outlier_detection: {consecutive_5xx: 1, base_ejection_time: 5s, max_ejection_percent: 100}
  load_assignment:
    cluster_name: <<name>>-nodes
    endpoints:
      - lb_endpoints:
          <<nodes>>
  <<node_tls>>
