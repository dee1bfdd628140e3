- name: port-<<port>>
  address:
    socket_address: {address: 0.0.0.0, port_value: <<port>>}
  <<inspector>>
  filter_chains:
    - name: <<name>>
      <<certificate>>
      filters:
        - name: envoy.filters.network.http_connection_manager
          typed_config:
            "@type": type.googleapis.com/envoy.extensions.filters.network.http_connection_manager.v3.HttpConnectionManager
            stat_prefix: <<name>>
            use_remote_address: true
            stream_idle_timeout: 3600s
            upgrade_configs: [{upgrade_type: websocket}]
            route_config:
              virtual_hosts:
                - name: <<name>>
                  domains: [<<domains>>]
                  routes:
                    <<route>>
                    <<public>>
                    - match: {prefix: /}
                      route: {cluster: <<name>>-app, timeout: 0s}
            http_filters:
              <<filters>>
              - name: envoy.filters.http.router
                typed_config:
                  "@type": type.googleapis.com/envoy.extensions.filters.http.router.v3.Router
