    <<name>>-nodes:
      loadBalancer:
        serversTransport: <<name>>-nodes
        healthCheck:
          path: /readyz
          interval: 2s
          timeout: 1s
        servers:
          <<nodes>>
  serversTransports:
    <<name>>-nodes:
      <<node_tls>>
      forwardingTimeouts:
        dialTimeout: 1s
        responseHeaderTimeout: 5s
