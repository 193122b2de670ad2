# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
#
# 3 PostgreSQL servers under Patroni, 3 etcd members and HAProxy. SYNC=false replicates
# asynchronously. It trusts every connection, so it is only for tests.
name: ha

x-etcd: &etcd
  image: patroni:bookworm
  command:
    - sh
    - -c
    - >-
      exec etcd --name $$HOSTNAME --data-dir /data/etcd
      --listen-peer-urls http://0.0.0.0:2380 --initial-advertise-peer-urls http://$$HOSTNAME:2380
      --listen-client-urls http://0.0.0.0:2379 --advertise-client-urls http://$$HOSTNAME:2379
  environment:
    ETCD_INITIAL_CLUSTER: etcd1=http://etcd1:2380,etcd2=http://etcd2:2380,etcd3=http://etcd3:2380
  healthcheck: {test: [CMD, etcdctl, endpoint, health]}

x-patroni: &patroni
  image: patroni:bookworm
  command:
    - sh
    - -ec
    - |
      chown postgres /data
      export PATRONI_NAME=$$HOSTNAME PATRONI_RESTAPI_CONNECT_ADDRESS=$$HOSTNAME:8008
      export PATRONI_POSTGRESQL_CONNECT_ADDRESS=$$HOSTNAME:5432 HOME=/data
      exec setpriv --reuid postgres --regid postgres --init-groups patroni /patroni.yml
  configs: [patroni.yml]
  healthcheck: {test: [CMD, /usr/lib/postgresql/15/bin/pg_isready, -h, 127.0.0.1, -U, postgres]}
  depends_on:
    etcd1: {condition: service_healthy}
    etcd2: {condition: service_healthy}
    etcd3: {condition: service_healthy}

services:
  etcd1: {<<: *etcd, hostname: etcd1, volumes: ["etcd1:/data"]}
  etcd2: {<<: *etcd, hostname: etcd2, volumes: ["etcd2:/data"]}
  etcd3: {<<: *etcd, hostname: etcd3, volumes: ["etcd3:/data"]}
  patroni1: {<<: *patroni, hostname: patroni1, volumes: ["patroni1:/data"]}
  patroni2: {<<: *patroni, hostname: patroni2, volumes: ["patroni2:/data"]}
  patroni3: {<<: *patroni, hostname: patroni3, volumes: ["patroni3:/data"]}
  haproxy:
    image: patroni:bookworm
    command: haproxy -db -f /haproxy.cfg
    user: haproxy
    configs: [haproxy.cfg]
    expose: [5432]
    depends_on:
      patroni1: {condition: service_healthy}
      patroni2: {condition: service_healthy}
      patroni3: {condition: service_healthy}
  # Also waits until both standbys stream, and Patroni has chosen a synchronous one.
  schema:
    image: patroni:bookworm
    command:
      - /usr/lib/postgresql/15/bin/psql
      - postgresql://postgres@haproxy
      - -c
      - >-
        DO 'BEGIN
        ASSERT (SELECT count(*) = 2 AND bool_or(sync_state = ''sync'') = ${SYNC:-true} FROM pg_stat_replication);
        END';
        CREATE TABLE IF NOT EXISTS elements (element bigint)
    restart: on-failure
    depends_on: [haproxy]

volumes: {etcd1: {}, etcd2: {}, etcd3: {}, patroni1: {}, patroni2: {}, patroni3: {}}

configs:
  patroni.yml:
    content: |
      scope: ha
      etcd3: {hosts: "etcd1:2379,etcd2:2379,etcd3:2379"}
      restapi: {listen: "0.0.0.0:8008"}
      watchdog: {mode: "off"}
      bootstrap:
        dcs:
          ttl: 7
          loop_wait: 1
          retry_timeout: 3
          synchronous_mode: ${SYNC:-true}
          synchronous_mode_strict: ${SYNC:-true}
          postgresql: {use_pg_rewind: true}
        initdb: [no-locale, wal-segsize: "1"]
      postgresql:
        listen: 0.0.0.0:5432
        data_dir: /data/postgres
        bin_dir: /usr/lib/postgresql/15/bin
        authentication: {superuser: {username: postgres}, replication: {username: replicator}}
        basebackup: {checkpoint: fast}
        parameters: {unix_socket_directories: "", shared_buffers: 16MB, wal_retrieve_retry_interval: 1s}
        pg_hba: ["host all,replication all all trust"]
  haproxy.cfg:
    content: |
      global
        maxconn 100
      resolvers docker
        parse-resolv-conf
      listen primary
        bind :5432
        timeout connect 1s
        timeout client 1m
        timeout server 1m
        option httpchk OPTIONS /primary
        default-server check port 8008 inter 1s fall 2 rise 1 on-marked-down shutdown-sessions
        default-server resolvers docker resolve-prefer ipv4 init-addr libc,none
        server patroni1 patroni1:5432
        server patroni2 patroni2:5432
        server patroni3 patroni3:5432

x-promtact:
  jobs: [schema]
  scenario:
    name: Patroni with etcd and HAProxy
    steps: 400
    workload: {type: set, reads: 20000}
    cluster:
      ready: {timeout: 2m}
      roles:
        haproxy: {proxy: true}
        patroni: {status: true}
      client:
        command: [python3, -B, patroni_client.py, "{address}"]
        env: {PYTHONPATH: ../chaos}
        rate: 10
        groups: [{nodes: haproxy, count: 3}]
