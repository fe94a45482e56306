# The whole pattern on one machine: docker compose up --build, then
#
#   http://localhost:3000  Grafana with the relay's dashboard (no login)
#   http://localhost:8080  Kafka UI: topics and the events in them
#   http://localhost:9290  the relay, http://localhost:9291 the pruner, http://localhost:9090 Prometheus
#   docker compose logs -f consumer     events as they arrive
#   docker compose stop kafka           see what an outage looks like; start it again and nothing is lost
#
# deploy/compose/avro.yml adds a schema registry, and events in Avro. docker compose --profile polling up --build adds a
# relay that polls the table, as where there is no replication slot: its events go to the topic outbox.polled.
#
# It takes the ports 3000, 5432, 8080, 9090, 9094, 9290 and 9291 of localhost: stop a PostgreSQL of your own on 5432, or
# change the number before the inner one under ports.
#
# PostgreSQL's container reads deploy/compose/postgres.sql as its own user. After a clone with a umask such as 027, run
# chmod -R a+rX deploy. If a start has already failed, also run docker compose down --volumes: the script runs only on an
# empty volume, so the role shop would stay missing.
#
# It is a demonstration: one broker, demo passwords, no TLS. deploy/ has what is meant for production.
# deploy/compose/outbox.conf has the options. After an update, start over with docker compose down --volumes.
# test/deploy runs the commands of this file outside containers.
name: outbox-relay

services:
  postgres:
    image: postgres:18
    # wal_level is what logical replication needs; the limit is what keeps a relay that is down from filling the disk.
    command: ["postgres", "-c", "wal_level=logical", "-c", "max_slot_wal_keep_size=4GB"]
    environment:
      POSTGRES_DB: shop
      POSTGRES_PASSWORD: demo
    volumes:
      - postgres-data:/var/lib/postgresql
      - ./deploy/compose/postgres.sql:/docker-entrypoint-initdb.d/shop.sql:ro
    ports: ["127.0.0.1:5432:5432"]
    healthcheck:
      # Over TCP: the server that runs the SQL above listens on its socket only.
      test: ["CMD", "pg_isready", "-q", "-h", "127.0.0.1", "-U", "postgres", "-d", "shop"]
      interval: 2s
      timeout: 5s
      start_period: 60s

  kafka:
    image: apache/kafka:4.4.0
    environment:
      KAFKA_NODE_ID: "1"
      KAFKA_PROCESS_ROLES: broker,controller
      KAFKA_LOG_DIRS: /var/lib/kafka/data
      KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
      KAFKA_CONTROLLER_QUORUM_VOTERS: 1@localhost:9093
      # kafka:9092 inside, localhost:9094 from the host.
      KAFKA_LISTENERS: INSIDE://:9092,CONTROLLER://:9093,OUTSIDE://:9094
      KAFKA_ADVERTISED_LISTENERS: INSIDE://kafka:9092,OUTSIDE://localhost:9094
      KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: INSIDE:PLAINTEXT,CONTROLLER:PLAINTEXT,OUTSIDE:PLAINTEXT
      KAFKA_INTER_BROKER_LISTENER_NAME: INSIDE
      # There is one broker to copy to.
      KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR: "1"
      KAFKA_TRANSACTION_STATE_LOG_REPLICATION_FACTOR: "1"
      KAFKA_TRANSACTION_STATE_LOG_MIN_ISR: "1"
      KAFKA_SHARE_COORDINATOR_STATE_TOPIC_REPLICATION_FACTOR: "1"
      KAFKA_SHARE_COORDINATOR_STATE_TOPIC_MIN_ISR: "1"
      KAFKA_GROUP_INITIAL_REBALANCE_DELAY_MS: "0"
      # Topics are created explicitly, by topics below and by the relay.
      KAFKA_AUTO_CREATE_TOPICS_ENABLE: "false"
    volumes: ["kafka-data:/var/lib/kafka/data"]
    ports: ["127.0.0.1:9094:9094"]
    healthcheck:
      test: ["CMD", "/opt/kafka/bin/kafka-topics.sh", "--bootstrap-server", "localhost:9092", "--list"]
      interval: 5s
      timeout: 15s
      start_period: 60s

  topics:
    image: apache/kafka:4.4.0
    command:
      - /opt/kafka/bin/kafka-topics.sh
      - --bootstrap-server=kafka:9092
      - --create
      - --if-not-exists
      - --topic=outbox.event.order
      - --partitions=6
      - --replication-factor=1
    depends_on:
      kafka: { condition: service_healthy }

  # Creates the relay's role, the outbox and the publication. It is safe to repeat.
  setup:
    image: outbox-relay
    build: .
    pull_policy: build
    command: ["-config=/etc/outbox-relay/outbox.conf", "-setup"]
    environment:
      OUTBOX_RELAY_SETUP_URL: postgres://postgres:demo@postgres:5432/shop?sslmode=disable
    volumes: ["./deploy/compose/outbox.conf:/etc/outbox-relay/outbox.conf:ro"]
    secrets: [relay_password]
    depends_on:
      postgres: { condition: service_healthy }
    read_only: true
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]

  relay:
    image: outbox-relay
    pull_policy: never # setup builds it
    command: ["-config=/etc/outbox-relay/outbox.conf"]
    volumes: ["./deploy/compose/outbox.conf:/etc/outbox-relay/outbox.conf:ro"]
    secrets: [relay_password]
    ports: ["127.0.0.1:9290:9290"]
    # Its health check is in the image: outbox-relay -healthcheck.available.
    depends_on:
      setup: { condition: service_completed_successfully }
      kafka: { condition: service_healthy }
      topics: { condition: service_completed_successfully }
    # Codes 2 and 3 say that starting it again does not help; Docker can only count.
    restart: on-failure:5
    # Longer than -shutdown.timeout, so that a shutdown causes no duplicates.
    stop_grace_period: 30s
    read_only: true
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]

  pruner:
    image: outbox-relay
    pull_policy: never # setup builds it
    entrypoint: ["/usr/local/bin/outbox-pruner"]
    command: ["-config=/etc/outbox-relay/outbox.conf"]
    volumes: ["./deploy/compose/outbox.conf:/etc/outbox-relay/outbox.conf:ro"]
    secrets: [relay_password]
    ports: ["127.0.0.1:9291:9291"]
    healthcheck:
      # The relay's binary can probe either service.
      test: ["CMD", "/usr/local/bin/outbox-relay", "-healthcheck", "-web.listen-address=:9291"]
      interval: 10s
      timeout: 6s
      start_period: 120s
    depends_on:
      relay: { condition: service_healthy }
    restart: on-failure:5
    stop_grace_period: 30s
    read_only: true
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]

  polling-setup:
    profiles: [polling]
    image: outbox-relay
    pull_policy: never # setup builds it
    command: ["-config=/etc/outbox-relay/outbox.conf", "-mode=polling", "-slot.name=polling", "-snapshot.mode=no_data", "-setup"]
    environment:
      OUTBOX_RELAY_SETUP_URL: postgres://postgres:demo@postgres:5432/shop?sslmode=disable
    volumes: ["./deploy/compose/outbox.conf:/etc/outbox-relay/outbox.conf:ro"]
    secrets: [relay_password]
    depends_on:
      setup: { condition: service_completed_successfully }
    read_only: true
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]

  polling:
    profiles: [polling]
    image: outbox-relay
    pull_policy: never # setup builds it
    # no_data: the first relay has already sent the rows that the table holds.
    command: ["-config=/etc/outbox-relay/outbox.conf", "-mode=polling", "-slot.name=polling", "-snapshot.mode=no_data", "-route.topic.replacement=outbox.polled"]
    volumes: ["./deploy/compose/outbox.conf:/etc/outbox-relay/outbox.conf:ro"]
    secrets: [relay_password]
    depends_on:
      kafka: { condition: service_healthy }
      polling-setup: { condition: service_completed_successfully }
    restart: on-failure:5
    stop_grace_period: 30s
    read_only: true
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]

  producer:
    image: postgres:18
    # An order and its event in one transaction, every second.
    command: ["psql", "-q", "-X", "-v", "ON_ERROR_STOP=1", "-f", "/producer.sql", "postgresql://shop@postgres:5432/shop"]
    environment:
      PGPASSWORD: demo
    volumes: ["./deploy/compose/producer.sql:/producer.sql:ro"]
    depends_on:
      relay: { condition: service_healthy }
    restart: unless-stopped

  consumer:
    image: apache/kafka:4.4.0
    command:
      - /opt/kafka/bin/kafka-console-consumer.sh
      - --bootstrap-server=kafka:9092
      - --topic=outbox.event.order
      - --from-beginning
      - --formatter-property=print.key=true
      - --formatter-property=print.headers=true
      - --formatter-property=print.partition=true
    depends_on:
      topics: { condition: service_completed_successfully }
    restart: unless-stopped

  prometheus:
    image: prom/prometheus:v3.5.0
    command: ["--config.file=/etc/prometheus/prometheus.yml", "--storage.tsdb.path=/prometheus", "--storage.tsdb.retention.time=2d"]
    volumes:
      - ./deploy/compose/prometheus.yml:/etc/prometheus/prometheus.yml:ro
      - ./deploy/prometheus/alerts.yml:/etc/prometheus/alerts.yml:ro
      - prometheus-data:/prometheus
    ports: ["127.0.0.1:9090:9090"]
    healthcheck:
      test: ["CMD", "wget", "-q", "-O", "/dev/null", "http://localhost:9090/-/ready"]
      interval: 5s
      timeout: 5s
      start_period: 30s
    restart: unless-stopped

  grafana:
    image: grafana/grafana:12.1.0
    environment:
      GF_AUTH_ANONYMOUS_ENABLED: "true"
      GF_AUTH_ANONYMOUS_ORG_ROLE: Viewer
      GF_AUTH_DISABLE_LOGIN_FORM: "true"
      GF_DASHBOARDS_DEFAULT_HOME_DASHBOARD_PATH: /var/lib/grafana/dashboards/outbox-relay.json
      GF_ANALYTICS_REPORTING_ENABLED: "false"
      GF_ANALYTICS_CHECK_FOR_UPDATES: "false"
    volumes:
      - ./deploy/compose/grafana/datasource.yaml:/etc/grafana/provisioning/datasources/prometheus.yaml:ro
      - ./deploy/compose/grafana/dashboards.yaml:/etc/grafana/provisioning/dashboards/outbox-relay.yaml:ro
      - ./deploy/grafana:/var/lib/grafana/dashboards:ro
    ports: ["127.0.0.1:3000:3000"]
    depends_on:
      prometheus: { condition: service_healthy }
    healthcheck:
      test: ["CMD", "wget", "-q", "-O", "/dev/null", "http://localhost:3000/api/health"]
      interval: 5s
      timeout: 5s
      start_period: 60s
    restart: unless-stopped

  kafka-ui:
    image: ghcr.io/kafbat/kafka-ui:v1.3.0
    environment:
      KAFKA_CLUSTERS_0_NAME: demo
      KAFKA_CLUSTERS_0_BOOTSTRAPSERVERS: kafka:9092
      KAFKA_CLUSTERS_0_READONLY: "true"
    ports: ["127.0.0.1:8080:8080"]
    depends_on:
      kafka: { condition: service_healthy }
    restart: unless-stopped

volumes:
  postgres-data:
  kafka-data:
  prometheus-data:

secrets:
  # Readable by anyone, for a demonstration on your own machine.
  relay_password:
    file: ./deploy/compose/relay_password
