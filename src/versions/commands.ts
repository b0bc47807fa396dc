/** What `etcdctl` and `etcdutl` of each version print differently. */
export {};
