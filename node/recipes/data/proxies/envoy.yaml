# If an older Envoy rejects retry_policy in http_service, remove it. Failed checks are then not retried.
# For a further app on the same port, add its filter chain to the listener, and add its clusters.
static_resources:
  listeners:
    <<listeners>>
  clusters:
    - name: <<name>>-app
      type: STRICT_DNS
      dns_lookup_family: V4_PREFERRED
      connect_timeout: 5s
      load_assignment:
        cluster_name: <<name>>-app
        endpoints:
          - lb_endpoints:
              <<upstream>>
      <<upstream_tls>>
    <<nodes>>
