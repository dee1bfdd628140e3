"@type": type.googleapis.com/envoy.extensions.filters.http.ext_authz.v3.ExtAuthz
transport_api_version: V3
failure_mode_allow: false
status_on_error: {code: ServiceUnavailable}
allowed_headers:
  patterns:
    <<headers>>
    - prefix: x-forwarded-
http_service:
  server_uri: {uri: "<<issuer>>", cluster: <<name>>-nodes, timeout: 5s}
  path_prefix: <<path>>
  retry_policy:
    retry_on: "connect-failure,reset,gateway-error"
    num_retries: <<attempts>>
    retry_back_off: {base_interval: 0.01s}
  # The last address must be the connection's, whatever use_remote_address is.
  authorization_request:
    headers_to_add:
      - {key: x-forwarded-for, value: "%REQ(x-forwarded-for)%, %DOWNSTREAM_DIRECT_REMOTE_ADDRESS_WITHOUT_PORT%"}
  authorization_response:
    allowed_upstream_headers:
      patterns: [{prefix: remote-}, {exact: symbolon-result}<<copied>>]
