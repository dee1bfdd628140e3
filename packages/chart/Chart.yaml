apiVersion: v2
name: symbolon
description: A leaderless OpenID Connect provider and OAuth 2.0 server
type: application
version: 0.1.0
appVersion: "0.1.0"
kubeVersion: ">=1.25.0-0"
