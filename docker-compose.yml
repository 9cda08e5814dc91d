# A three-member cluster on one machine, for development. Start it with docker compose up (or docker-compose up).
# After updating the clone, add --build, because an older image may ignore or reject these settings.
#
#   http://localhost:7070  holt-1        --profile observer   adds a non-voting member at http://localhost:7073
#   http://localhost:7071  holt-2        --profile metrics    adds Prometheus at http://localhost:9090
#   http://localhost:7072  holt-3        --profile tls        adds a TLS-only cluster at https://localhost:7441 to 7443
#
# ZooKeeper clients connect to 127.0.0.1:2181,127.0.0.1:2182,127.0.0.1:2183. All ports are published on loopback only.
#
# HOLT_SEED=./FILE in .env gives a new cluster its first data, and this command wipes it. See docs/guides/development.md.
#   docker compose --profile "*" down -v
#
# Warning: do not use this file in production. All members share one machine, and the default peer secret is public.
# To use your own secret, set HOLT_PEER_SECRET_FILE to a file of at least 16 characters that user 65532 can read:
#   head -c 24 /dev/urandom | base64 >FILE

# The members name no image, so Compose tags one for each service and never looks for it in a registry. The images share
# their layers. Parallel builds of one tag would fail with "already exists".
x-member: &member
  build:
    context: .
    args:
      VERSION: ${HOLT_VERSION:-}
  # The members run in /, so HOLT_PEER_SECRET_FILE names the same file for them as on the host.
  secrets:
    - source: peer
      target: /${HOLT_PEER_SECRET_FILE:-run/secrets/peer}
  # This repeats the Dockerfile's check, which Podman leaves out of the images that it builds.
  healthcheck: {test: [CMD, /holt, health], interval: 15s, timeout: 4s, start_period: 30s, retries: 2}
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  restart: unless-stopped
  # A graceful shutdown is usually immediate, but can take up to 26 s.
  stop_grace_period: 30s
  # CPU limit of each member. 0 means no limit.
  cpus: ${HOLT_CPUS:-0}

x-environment: &environment
  HOLT_RAFT_ADDR: 0.0.0.0:7071
  # The default is not read from a file, which user 65532 might not be allowed to read. A file takes precedence over it.
  HOLT_PEER_SECRET: public-and-only-for-development
  HOLT_PEER_SECRET_FILE: ${HOLT_PEER_SECRET_FILE:-}
  # Even an empty seed lets running applications recover from a wipe.
  HOLT_SEED: /run/holt/seed/${HOLT_SEED:-empty}
  HOLT_SEED_VALUES: ${HOLT_SEED_VALUES:-}
  HOLT_SEED_SLASHES: ${HOLT_SEED_SLASHES:-}
  HOLT_CORS_ORIGINS: ${HOLT_CORS_ORIGINS:-}
  # Host names of the members inside the compose network.
  HOLT_ALLOWED_HOSTS: holt-1,holt-2,holt-3,holt-4
  # Clients need no login, because the ports are published on loopback only.
  HOLT_ACCEPTED_FINDINGS: open_cluster
  # This fits an engine that allows 16,384 open files.
  HOLT_MAX_STREAMS: ${HOLT_MAX_STREAMS:-10000}
  HOLT_LOG_LEVEL: ${HOLT_LOG_LEVEL:-}
  HOLT_LOG_FORMAT: ${HOLT_LOG_FORMAT:-}

# The seed keeps its name, which appears in error messages.
x-seed: &seed ${HOLT_SEED:-/dev/null}:/run/holt/seed/${HOLT_SEED:-empty}:ro

# The first three members share these settings. The URLs are the ones that clients on the host use.
x-cluster: &cluster
  HOLT_ZOOKEEPER_ADDR: 0.0.0.0:2181
  HOLT_CLUSTER: holt-1=holt-1:7071=http://localhost:7070,holt-2=holt-2:7071=http://localhost:7071,holt-3=holt-3:7071=http://localhost:7072

x-encrypted: &encrypted
  HOLT_CLUSTER: tls-1=tls-1:7071=https://localhost:7441,tls-2=tls-2:7071=https://localhost:7442,tls-3=tls-3:7071=https://localhost:7443
  HOLT_TLS_CLIENT_CA: /certs/ca.crt
  HOLT_PEER_TLS_CA: /certs/ca.crt
  HOLT_CA: /certs/ca.crt

services:
  holt-1:
    <<: *member
    environment:
      <<: [*environment, *cluster]
      HOLT_NAME: holt-1
      HOLT_URL: http://localhost:7070
    ports: ["127.0.0.1:7070:7070", "127.0.0.1:2181:2181"]
    volumes: ["holt-1:/data", *seed]

  holt-2:
    <<: *member
    environment:
      <<: [*environment, *cluster]
      HOLT_NAME: holt-2
      HOLT_URL: http://localhost:7071
    ports: ["127.0.0.1:7071:7070", "127.0.0.1:2182:2181"]
    volumes: ["holt-2:/data", *seed]

  holt-3:
    <<: *member
    environment:
      <<: [*environment, *cluster]
      HOLT_NAME: holt-3
      HOLT_URL: http://localhost:7072
    ports: ["127.0.0.1:7072:7070", "127.0.0.1:2183:2181"]
    volumes: ["holt-3:/data", *seed]

  # An observer: it replicates the tree and serves reads and streams, but does not vote.
  holt-4:
    <<: *member
    profiles: [observer]
    environment:
      <<: *environment
      HOLT_NAME: holt-4
      HOLT_URL: http://localhost:7073
      HOLT_RAFT_ADVERTISE: holt-4:7071
      HOLT_JOIN: http://holt-1:7070,http://holt-2:7070,http://holt-3:7070
      HOLT_VOTER: "false"
    ports: ["127.0.0.1:7073:7070"]
    volumes: ["holt-4:/data", *seed]

  # Creates a CA and certificates for the TLS cluster. Clients need the CA: docker cp CONTAINER_OF_TLS_1:/certs/ca.crt .
  certs:
    <<: *member
    profiles: [tls]
    restart: "no"
    command: [certs, /data, tls-1, tls-2, tls-3, --client=me]
    healthcheck: {disable: true}
    volumes: ["certs:/data"]

  tls-1:
    <<: *member
    profiles: [tls]
    depends_on: {certs: {condition: service_completed_successfully}}
    environment:
      <<: [*environment, *encrypted]
      HOLT_NAME: tls-1
      HOLT_URL: https://localhost:7441
      HOLT_TLS_CERT: /certs/tls-1.crt
      HOLT_TLS_KEY: /certs/tls-1.key
      HOLT_PEER_TLS_CERT: /certs/tls-1.crt
      HOLT_PEER_TLS_KEY: /certs/tls-1.key
    ports: ["127.0.0.1:7441:7070"]
    volumes: ["tls-1:/data", "certs:/certs:ro", *seed]

  tls-2:
    <<: *member
    profiles: [tls]
    depends_on: {certs: {condition: service_completed_successfully}}
    environment:
      <<: [*environment, *encrypted]
      HOLT_NAME: tls-2
      HOLT_URL: https://localhost:7442
      HOLT_TLS_CERT: /certs/tls-2.crt
      HOLT_TLS_KEY: /certs/tls-2.key
      HOLT_PEER_TLS_CERT: /certs/tls-2.crt
      HOLT_PEER_TLS_KEY: /certs/tls-2.key
    ports: ["127.0.0.1:7442:7070"]
    volumes: ["tls-2:/data", "certs:/certs:ro", *seed]

  tls-3:
    <<: *member
    profiles: [tls]
    depends_on: {certs: {condition: service_completed_successfully}}
    environment:
      <<: [*environment, *encrypted]
      HOLT_NAME: tls-3
      HOLT_URL: https://localhost:7443
      HOLT_TLS_CERT: /certs/tls-3.crt
      HOLT_TLS_KEY: /certs/tls-3.key
      HOLT_PEER_TLS_CERT: /certs/tls-3.crt
      HOLT_PEER_TLS_KEY: /certs/tls-3.key
    ports: ["127.0.0.1:7443:7070"]
    volumes: ["tls-3:/data", "certs:/certs:ro", *seed]

  prometheus:
    profiles: [metrics]
    image: ${PROMETHEUS_IMAGE:-prom/prometheus:v3.5.0}
    # The image's own user cannot read the two files below in a clone that was made with umask 077.
    user: "0"
    restart: unless-stopped
    ports: ["127.0.0.1:9090:9090"]
    volumes:
      - ./httpapi/metrics/prometheus.yaml:/etc/prometheus/prometheus.yml:ro
      - ./httpapi/metrics/alerts.yaml:/etc/prometheus/alerts.yaml:ro
      - prometheus:/prometheus

secrets:
  peer:
    file: ${HOLT_PEER_SECRET_FILE:-./tests/docker/development.secret}

volumes:
  holt-1:
  holt-2:
  holt-3:
  holt-4:
  certs:
  tls-1:
  tls-2:
  tls-3:
  prometheus:
