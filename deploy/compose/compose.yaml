# Three masters, two workers, an S3 server with a table, Prometheus and Grafana on one machine, to look at.
#
#   make image worker-image
#   docker compose -f deploy/compose/compose.yaml up -d
#   docker compose -f deploy/compose/compose.yaml exec m1 lancemaster table list
#
# http://127.0.0.1:8031 shows the same. It wants the token below, which everybody knows: every user of this machine
# is an admin of this demo, so give it no tables of yours.
#
# The containers reach each other without TLS on a network of their own; only what is published below
# is reached from this machine. For production see docs/deploy.md and deploy/kubernetes.
name: lancemaster

x-master: &master
  image: lancemaster:local
  restart: unless-stopped
  networks: [masters]
  configs: [{source: tokens, target: /etc/lancemaster/tokens}]
  stop_grace_period: 20s

x-store: &store
  AWS_ENDPOINT: http://s3:7070
  AWS_ALLOW_HTTP: "true"
  AWS_REGION: us-east-1
  AWS_ACCESS_KEY_ID: &key demo
  AWS_SECRET_ACCESS_KEY: &secret demo-secret

x-environment: &environment
  <<: *store
  LANCEMASTER_CLUSTER_MEMBERS: m1=m1:9010,m2=m2:9010,m3=m3:9010
  LANCEMASTER_RAFT_LISTEN: 0.0.0.0:9010
  # Whoever is on the containers' network can act as a master. With certificates (lancemaster tls ca,
  # lancemaster tls cert; see docs/deploy.md) set LANCEMASTER_RAFT_TLS: mutual, LANCEMASTER_HTTP_TLS: server and
  # the variables LANCEMASTER_TLS_CERT_FILE, LANCEMASTER_TLS_KEY_FILE and LANCEMASTER_TLS_CA_FILE instead.
  LANCEMASTER_TRUSTED_NETWORK: "true"
  LANCEMASTER_REPORT_LISTEN: 0.0.0.0:9020
  LANCEMASTER_HTTP_LISTEN: 0.0.0.0:8030
  LANCEMASTER_HTTP_TOKENS_FILE: /etc/lancemaster/tokens
  # For the commands that are run in the containers. It is no secret: it stands here.
  LANCEMASTER_TOKEN: &token lm_demo_everybody_knows_this_token_demo_demo_A

services:
  m1:
    <<: *master
    environment:
      <<: *environment
      LANCEMASTER_NODE_ID: m1
      LANCEMASTER_REPORT_ADVERTISE: m1:9020
    ports: ["127.0.0.1:8031:8030"]
    volumes: ["m1:/var/lib/lancemaster"]
  m2:
    <<: *master
    environment:
      <<: *environment
      LANCEMASTER_NODE_ID: m2
      LANCEMASTER_REPORT_ADVERTISE: m2:9020
    ports: ["127.0.0.1:8032:8030"]
    volumes: ["m2:/var/lib/lancemaster"]
  m3:
    <<: *master
    environment:
      <<: *environment
      LANCEMASTER_NODE_ID: m3
      LANCEMASTER_REPORT_ADVERTISE: m3:9020
    ports: ["127.0.0.1:8033:8030"]
    volumes: ["m3:/var/lib/lancemaster"]

  worker:
    image: lanceworker:local
    restart: unless-stopped
    networks: [masters]
    deploy: {replicas: 2}
    stop_grace_period: 1m
    command: [worker, --master, "m1:8030,m2:8030,m3:8030", --trusted-network, --grace, 50s]
    environment: {<<: *store, LANCEMASTER_TOKEN: *token}

  s3:
    image: versity/versitygw
    restart: unless-stopped
    networks: [masters]
    command: [--port, ":7070", posix, /data]
    environment: {ROOT_ACCESS_KEY: *key, ROOT_SECRET_KEY: *secret}
    volumes: ["s3:/data"]

  # Makes a bucket with a table, and the first rule. It may run again.
  setup:
    image: lanceworker:local
    restart: on-failure
    networks: [masters]
    depends_on: [s3, m1]
    user: "0:0"
    environment: {<<: *store, LANCEMASTER_TOKEN: *token, LANCEMASTER_ADDR: "m1:8030,m2:8030,m3:8030"}
    volumes: ["s3:/data"]
    entrypoint: [/bin/sh, -ec]
    command:
      - |
        mkdir -p /data/lake
        [ -e /data/lake/items.lance ] || python3 -c '
        import random, lance, pyarrow as pa
        vectors = pa.array([[random.random() for _ in range(16)] for _ in range(5000)], pa.list_(pa.float32(), 16))
        lance.write_dataset(pa.table({"id": range(5000), "vector": vectors}), "s3://lake/items.lance")
        '
        lancemaster settings set admission.enabled=true
        lancemaster catalog show lake || lancemaster catalog create lake s3://lake
        lancemaster keep 'lake/**' --index vector --keep-versions 7d

  prometheus:
    image: prom/prometheus
    restart: unless-stopped
    networks: [masters]
    command: [--config.file=/etc/prometheus/prometheus.yml]
    ports: ["127.0.0.1:9090:9090"]
    volumes:
      - ../prometheus/prometheus.yml:/etc/prometheus/prometheus.yml:ro
      - ../prometheus/rules:/etc/prometheus/rules:ro
    configs: [{source: token, target: /etc/prometheus/lancemaster.token}]

  grafana:
    image: grafana/grafana
    restart: unless-stopped
    networks: [masters]
    ports: ["127.0.0.1:3000:3000"]
    volumes:
      - ./grafana-datasource.yaml:/etc/grafana/provisioning/datasources/lancemaster.yaml:ro
      - ./grafana-dashboards.yaml:/etc/grafana/provisioning/dashboards/lancemaster.yaml:ro
      - ../grafana:/var/lib/grafana/dashboards:ro

networks:
  masters: {}

configs:
  token: {content: *token}
  tokens: {content: demo admin f9838cfbbb7825b49a4a3a7a43a25f79d313846e16cbf42bff7615e127aa4f3c}

volumes:
  s3: {}
  m1: {}
  m2: {}
  m3: {}
