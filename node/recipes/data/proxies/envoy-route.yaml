- match: {prefix: /.symbolon/}
  route:
    cluster: <<name>>-nodes
    retry_policy: {retry_on: "connect-failure,reset,gateway-error", num_retries: <<attempts>>}
  typed_per_filter_config:
    <<unchecked>>
