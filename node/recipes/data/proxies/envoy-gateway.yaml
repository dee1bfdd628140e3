# Requires Envoy Gateway 1.8 or later. Replace APP_NAMESPACE with the namespace of the app's routes, apply this file,
# and add this label to each HTTPRoute of the app:
#     symbolon/policy: <<name>>
# One of those routes must match /.symbolon/. A route without the label is not protected.
<<warning>>
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: SecurityPolicy
metadata: {name: <<name>>, namespace: APP_NAMESPACE}
spec:
  targetSelectors:
    - {group: gateway.networking.k8s.io, kind: HTTPRoute, matchLabels: {symbolon/policy: <<name>>}}
  extAuth:
    failOpen: false
    statusOnError: 503
    timeout: 5s
    # Keep all of these. Without origin and the sec- headers, cross-origin writes are admitted.
    headersToExtAuth:
      <<headers>>
      - x-forwarded-for
      - x-forwarded-proto
      - remote-user
      - remote-name
      - remote-email
      - remote-groups
    http:
      path: <<path>>
      headersToBackend: [remote-user, remote-name, remote-email, remote-groups, cookie]
      backendRefs:
        - {<<target>>, namespace: "<<namespace>>"<<port>>}
      backendSettings:
        timeout: {tcp: {connectTimeout: 1s}}
        retry:
          numRetries: <<attempts>>
          retryOn: {triggers: [connect-failure, reset, gateway-error]}
        circuitBreaker: {maxParallelRetries: 1024}
        healthCheck:
          panicThreshold: 1
          active:
            type: HTTP
            http: {hostname: "<<host>>", path: /readyz, expectedStatuses: [200]}
            interval: 1s
            timeout: 1s
            unhealthyThreshold: 1
---
apiVersion: gateway.networking.k8s.io/v1beta1
kind: ReferenceGrant
metadata: {name: symbolon-from-APP_NAMESPACE, namespace: "<<namespace>>"}
spec:
  from:
    - {group: gateway.envoyproxy.io, kind: SecurityPolicy, namespace: APP_NAMESPACE}
  to:
    - {<<target>>}
<<resources>>
