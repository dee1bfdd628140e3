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
    <<check>>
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
