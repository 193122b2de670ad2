# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
#
# A deployment of shell scripts that report what they see. ../corpus/compose_fuzz/shop.json is its
# `docker compose config --format json`, with /project for this directory.
name: shop
x-common: &common
  image: docker.io/library/tiny
  logging: {driver: json-file}
services:
  keys:
    <<: *common
    entrypoint: ""
    command: sh -c 'sleep 0.3; echo made >/out/key'
    volumes: ["keys:/out"]
  db:
    <<: *common
    deploy: {replicas: 2, resources: {limits: {memory: 64M}}}
    entrypoint: /scripts/db.sh
    user: keeper:keepers
    working_dir: /store
    stop_signal: SIGUSR1
    environment:
      - TEXT=$$HOME $${id} {id} {{id}} {peers:db} {"a":{other}} $$$$
      - B=${SHOP_NEVER_SET:-default}
      - SHOP_NEVER_SET
    healthcheck: {test: '[ "$$B $$(id -u)" = "default 4201" ] && [ -e ready ]', interval: 1m30s}
    depends_on:
      keys: {condition: service_completed_successfully}
    volumes: [/store, "keys:/keys:ro", "./scripts:/scripts:ro"]
    networks:
      default: {aliases: [db.internal]}
  migrate:
    <<: *common
    command: ['echo attempt; [ -e /tried ] || { : >/tried; exit 3; }; getent hosts db.internal']
    restart: on-failure
    depends_on:
      db: {condition: service_healthy}
  web_app:
    <<: *common
    hostname: front
    container_name: shop_front
    command: ['. /app/scripts/web.sh', '{id} $$1']
    restart: unless-stopped
    privileged: true
    ports: ["8080:80"]
    links: ["db:database"]
    healthcheck: {test: [CMD, cat, /state/ready]}
    depends_on:
      migrate: {condition: service_completed_successfully}
    volumes:
      - .:/app:ro
      - ./state:/state
      - ./web.conf:/etc/web/web.conf
      - ./engine.sock:/var/run/docker.sock
    configs:
      - {source: motd, target: /state/deep/motd, uid: "7", mode: 0440}
    secrets: [password]
volumes:
  keys:
configs:
  motd: {content: "costs $$5 at {address}\n"}
secrets:
  password: {file: ./password.txt}
