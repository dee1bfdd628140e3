# Add this line to each route of an app, with its exact host names, separated by commas and without ports:
#     metadata: {filter_metadata: {symbolon: {hosts: "wiki.example.org"}}}
# One of those routes must match /.symbolon/. A route without the line is not protected.

# Add these filters after those that affect routing, and before any cache filter and the router. Keep their names.
http_filters:
  - name: symbolon
    typed_config:
      "@type": type.googleapis.com/envoy.extensions.filters.http.lua.v3.Lua
      clear_route_cache: false
      default_source_code:
        inline_string: |
          local IS_BEHIND_TUNNEL = <<is_behind_tunnel>>
          local IDENTITY = {remoteuser = true, remotename = true, remoteemail = true, remotegroups = true}

          local function is_named(host, names)
            local wanted = host:lower():gsub(":%d+$", "")
            for name in (type(names) == "string" and names or ""):lower():gmatch("[^, ]+") do
              if name == wanted then return true end
            end
            return false
          end

          function envoy_on_request(request)
            local is_protected = false
            for _ in pairs(request:metadata()) do is_protected = true end
            if not is_protected then
              request:streamInfo():dynamicMetadata():set("symbolon", "unprotected", true)
              return
            end

            -- The host selects the access rule, and a wildcard domain also receives the hosts of other apps.
            local headers = request:headers()
            if not is_named(headers:get(":authority") or "", request:metadata():get("hosts")) then
              request:respond({[":status"] = "403"}, "Access is denied (unnamed_host).\n")
            end

            local forged = {}
            for name in pairs(headers) do
              if IDENTITY[name:gsub("%W", "")] then forged[#forged + 1] = name end
            end
            for _, name in ipairs(forged) do headers:remove(name) end
            headers:remove("symbolon-result")

            local is_https = IS_BEHIND_TUNNEL or request:streamInfo():downstreamSslConnection()
            headers:replace("x-forwarded-proto", is_https and "https" or "http")
            headers:replace("x-forwarded-host", headers:get(":authority"))
          end
  - name: symbolon.check
    typed_config:
      <<check>>
      # Envoy continues after a Lua error, so the check runs unless the script has exempted the route.
      filter_enabled_metadata: {filter: symbolon, path: [{key: unprotected}], value: {bool_match: true}, invert: true}
  - name: symbolon.verify
    typed_config:
      "@type": type.googleapis.com/envoy.extensions.filters.http.lua.v3.Lua
      clear_route_cache: false
      default_source_code:
        inline_string: |
          function envoy_on_request(request)
            local state = request:streamInfo():dynamicMetadata():get("symbolon")
            if state and state.unprotected then return end

            local headers = request:headers()
            <<require_check>>
            headers:remove("symbolon-result")
          end

# Add this cluster.
clusters:
  <<nodes>>
