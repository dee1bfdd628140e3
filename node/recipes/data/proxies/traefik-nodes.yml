    # Busy or restarting nodes can all fail their health checks at once.
    <<name>>-nodes:
      failover: {service: <<name>>-ready, fallback: <<name>>-any}
    <<name>>-ready:
      loadBalancer:
        serversTransport: <<name>>-nodes
        healthCheck: {path: /readyz, interval: 1s, timeout: 900ms}
        servers:
          <<nodes>>
    <<name>>-any:
      loadBalancer:
        serversTransport: <<name>>-nodes
        servers:
          <<nodes>>
  serversTransports:
    <<name>>-nodes:
      <<node_tls>>
      maxIdleConnsPerHost: 32
      forwardingTimeouts:
        dialTimeout: 1s
        responseHeaderTimeout: 2s
