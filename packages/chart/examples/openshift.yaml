# Values for OpenShift, which assigns the user and group from the namespace's range and rejects fixed IDs.
podSecurityContext:
  runAsUser: null
  runAsGroup: null
  fsGroup: null
