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
                    - match: {prefix: /.symbolon/}
                      route:
                        cluster: <<name>>-nodes
                        retry_policy: {retry_on: "connect-failure,reset,gateway-error", num_retries: <<attempts>>}
                      typed_per_filter_config:
                        <<unchecked>>
                    <<public>>
                    - match: {prefix: /}
                      route: {cluster: <<name>>-app, timeout: 0s}
            http_filters:
              - name: symbolon.prepare
                typed_config:
                  "@type": type.googleapis.com/envoy.extensions.filters.http.lua.v3.Lua
                  default_source_code:
                    inline_string: |
                      function envoy_on_request(request)
                        local headers, forged = request:headers(), {}
                        for name in pairs(headers) do
                          if name:match("^remote%W") then forged[#forged + 1] = name end
                        end
                        for _, name in ipairs(forged) do headers:remove(name) end
                        headers:replace("x-forwarded-proto", "<<scheme>>")
                        headers:replace("x-forwarded-host", headers:get(":authority"))
                        headers:replace("x-forwarded-method", headers:get(":method"))
                        headers:replace("x-forwarded-uri", headers:get(":path"))
                      end
              - name: envoy.filters.http.ext_authz
                typed_config:
                  "@type": type.googleapis.com/envoy.extensions.filters.http.ext_authz.v3.ExtAuthz
                  transport_api_version: V3
                  failure_mode_allow: false
                  status_on_error: {code: ServiceUnavailable}
                  allowed_headers:
                    patterns:
                      - exact: accept
                      - exact: cookie
                      - exact: origin
                      - exact: referer
                      - exact: x-requested-with
                      - prefix: sec-
                      - prefix: x-forwarded-
                  http_service:
                    server_uri: {uri: "<<issuer>>", cluster: <<name>>-nodes, timeout: 5s}
                    path_prefix: <<endpoint>>/check
                    authorization_response:
                      allowed_upstream_headers:
                        patterns: [{prefix: remote-}]
              - name: symbolon.cookie
                typed_config:
                  "@type": type.googleapis.com/envoy.extensions.filters.http.lua.v3.Lua
                  default_source_code:
                    inline_string: |
                      function envoy_on_request(request)
                        local headers, kept = request:headers(), {}
                        if headers:get(":path"):match("^/%.symbolon/") then return end
                        for name, value in pairs(headers) do
                          if name == "cookie" then
                            for cookie in value:gmatch("[^; ][^;]*") do
                              if not cookie:gsub("^__Host%-", ""):match("^symbolon_") then kept[#kept + 1] = cookie end
                            end
                          end
                        end
                        headers:remove("cookie")
                        if #kept > 0 then headers:add("cookie", table.concat(kept, "; ")) end
                      end
              - name: envoy.filters.http.router
                typed_config:
                  "@type": type.googleapis.com/envoy.extensions.filters.http.router.v3.Router
