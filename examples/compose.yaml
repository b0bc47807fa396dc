# Three members with autopilot on one machine (docs/start/install.md#compose).
#
#   docker compose up --detach --wait
#   etcdctl --endpoints=127.0.0.1:2379,127.0.0.1:22379,127.0.0.1:32379 endpoint health
name: walnut

x-member: &member
  image: localhost/walnut:0.10.0
  command: [walnut]
  restart: unless-stopped
  read_only: true
  cap_drop: [ALL]
  # The server sizes its caches for it (docs/reference/settings.md#memory).
  mem_limit: 1g
  healthcheck:
    # CMD, because the image has no shell.
    test: [CMD, walnut, endpoint, health, "--endpoints=127.0.0.1:2379"]
    interval: 10s
    timeout: 10s
    start_period: 60s

x-settings: &settings
  WALNUT_AUTOPILOT: "true"
  ETCD_DATA_DIR: /var/lib/etcd/data
  ETCD_INITIAL_CLUSTER: m1=http://m1:2380,m2=http://m2:2380,m3=http://m3:2380
  ETCD_LISTEN_CLIENT_URLS: http://0.0.0.0:2379
  ETCD_LISTEN_PEER_URLS: http://0.0.0.0:2380

services:
  m1:
    <<: *member
    environment:
      <<: *settings
      ETCD_NAME: m1
      ETCD_ADVERTISE_CLIENT_URLS: http://m1:2379
      ETCD_INITIAL_ADVERTISE_PEER_URLS: http://m1:2380
    ports: ["127.0.0.1:2379:2379"]
    volumes: ["m1:/var/lib/etcd"]

  m2:
    <<: *member
    environment:
      <<: *settings
      ETCD_NAME: m2
      ETCD_ADVERTISE_CLIENT_URLS: http://m2:2379
      ETCD_INITIAL_ADVERTISE_PEER_URLS: http://m2:2380
    ports: ["127.0.0.1:22379:2379"]
    volumes: ["m2:/var/lib/etcd"]

  m3:
    <<: *member
    environment:
      <<: *settings
      ETCD_NAME: m3
      ETCD_ADVERTISE_CLIENT_URLS: http://m3:2379
      ETCD_INITIAL_ADVERTISE_PEER_URLS: http://m3:2380
    ports: ["127.0.0.1:32379:2379"]
    volumes: ["m3:/var/lib/etcd"]

volumes:
  m1:
  m2:
  m3:
