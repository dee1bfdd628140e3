<<certificate>>
http:
  routers:
    symbolon:
      entryPoints: ["<<entry_point>>"]
      rule: Host(`<<host>>`)
      service: symbolon
      middlewares: [<<middlewares>>]
      <<tls>>
  middlewares:
    <<strip>>
    # After a crash, the retries outlast the health check's interval.
    symbolon-retry:
      retry: {attempts: 8, initialInterval: 300ms}
  services:
    <<services>>
    # In a rolling restart, a node may drain before the previous one has passed a check.
    symbolon-any:
      loadBalancer:
        serversTransport: symbolon
        servers:
          <<servers>>
  serversTransports:
    symbolon:
      <<node_tls>>
      # A request on a pooled connection to a dead machine could not be retried.
      maxIdleConnsPerHost: -1
      forwardingTimeouts: {dialTimeout: 1s, responseHeaderTimeout: 30s}
