- name: symbolon.prepare
  typed_config:
    "@type": type.googleapis.com/envoy.extensions.filters.http.lua.v3.Lua
    default_source_code:
      inline_string: |
        function envoy_on_request(request)
          local identity = {remoteuser = true, remotename = true, remoteemail = true, remotegroups = true}
          local headers, forged = request:headers(), {}
          for name in pairs(headers) do
            if <<reserved>>identity[name:gsub("%W", "")] then forged[#forged + 1] = name end
          end
          for _, name in ipairs(forged) do headers:remove(name) end
          headers:remove("symbolon-result")
          headers:replace("x-forwarded-proto", "<<scheme>>")
          <<x_scheme>>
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
        - exact: upgrade-insecure-requests
        - exact: x-requested-with
        - prefix: sec-
        - prefix: x-forwarded-
    http_service:
      server_uri: {uri: "<<issuer>>", cluster: <<name>>-nodes, timeout: 5s}
      path_prefix: <<endpoint>>/<<check>>
      retry_policy:
        retry_on: "connect-failure,reset,gateway-error"
        num_retries: <<attempts>>
        retry_back_off: {base_interval: 0.01s}
      authorization_response:
        allowed_upstream_headers:
          patterns: [{prefix: remote-}, {exact: symbolon-result}]
- name: symbolon.cookie
  typed_config:
    "@type": type.googleapis.com/envoy.extensions.filters.http.lua.v3.Lua
    default_source_code:
      inline_string: |
        function envoy_on_request(request)
          local headers, kept = request:headers(), {}
          if headers:get(":path"):match("^/%.symbolon/") then return end
          <<require_check>>
          headers:remove("symbolon-result")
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
