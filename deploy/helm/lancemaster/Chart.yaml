apiVersion: v2
name: lancemaster
description: Masters and workers that index and maintain Lance tables
type: application
kubeVersion: ">=1.25.0-0"
# make manifests copies both from internal/config/version.go.
version: 0.9.0-dev
appVersion: 0.9.0-dev
