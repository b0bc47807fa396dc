apiVersion: v2
name: walnut
description: An etcd v3 cluster that founds, resizes and repairs itself
type: application
version: 0.10.0
appVersion: 0.10.0
keywords: [etcd, key-value, raft]
