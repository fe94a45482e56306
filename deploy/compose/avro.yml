# Adds a schema registry and sends events as Avro:
#
#   docker compose -f docker-compose.yml -f deploy/compose/avro.yml up --build
#
# Kafka UI on http://localhost:8080 reads them by their schemas. http://localhost:8081 is the registry.
services:
  registry:
    image: apicurio/apicurio-registry-mem:2.6.13.Final
    ports: ["127.0.0.1:8081:8080"]
    healthcheck:
      test: ["CMD", "curl", "-fsS", "http://localhost:8080/health/ready"]
      interval: 5s
      timeout: 5s
      start_period: 60s

  relay:
    environment:
      OUTBOX_RELAY_VALUE_CONVERTER: avro
      OUTBOX_RELAY_VALUE_CONVERTER_SCHEMA_REGISTRY_URL: http://registry:8080/apis/ccompat/v7
    depends_on:
      registry: { condition: service_healthy }

  kafka-ui:
    environment:
      KAFKA_CLUSTERS_0_SCHEMAREGISTRY: http://registry:8080/apis/ccompat/v7
    depends_on:
      registry: { condition: service_healthy }
