apiVersion: v2
name: etcd
description: For the tests. Real etcd with the names, labels, paths, user and Secrets that Bitnami's chart 12 has, and none of its scripts.
version: 0.0.0
