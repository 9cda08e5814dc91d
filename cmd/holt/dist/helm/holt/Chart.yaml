apiVersion: v2
name: holt
description: A coordination service with ZooKeeper's data model and protocol, and an HTTP API
type: application
# "make dist" replaces both versions with that of its build.
version: 0.24.0
appVersion: v0.24.0
kubeVersion: ">=1.25.0-0"
keywords: [zookeeper, coordination, locks, leader-election, raft]
annotations:
  licenses: Apache-2.0
