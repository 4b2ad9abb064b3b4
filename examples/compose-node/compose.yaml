# One node, with Telegraf writing to it and Grafana reading it: see docs/container.md.
# Put ADMIN_PASSWORD, WRITE_PASSWORD and READ_PASSWORD into the file .env.
services:
  influxdb:
    image: localhost/tsmkit
    restart: unless-stopped
    stop_grace_period: 1m
    ports: ["127.0.0.1:8086:8086"]
    volumes: ["influxdb:/var/lib/influxdb"]
    environment:
      INFLUXDB_HTTP_AUTH_ENABLED: "true"
      INFLUXDB_DB: telegraf
      INFLUXDB_ADMIN_USER: admin
      INFLUXDB_ADMIN_PASSWORD: ${ADMIN_PASSWORD:?set it in .env}
      INFLUXDB_WRITE_USER: telegraf
      INFLUXDB_WRITE_USER_PASSWORD: ${WRITE_PASSWORD:?set it in .env}
      INFLUXDB_READ_USER: grafana
      INFLUXDB_READ_USER_PASSWORD: ${READ_PASSWORD:?set it in .env}
    healthcheck:
      test: curl -fsS http://influxdb:8086/health
      interval: 5s
      start_period: 1m

  telegraf:
    image: docker.io/library/telegraf:1.32
    restart: unless-stopped
    depends_on:
      influxdb: {condition: service_healthy}
    volumes: ["./telegraf.conf:/etc/telegraf/telegraf.conf:ro"]
    environment:
      WRITE_PASSWORD: ${WRITE_PASSWORD}

  grafana:
    image: docker.io/grafana/grafana:11.3.0
    restart: unless-stopped
    ports: ["127.0.0.1:3000:3000"]
    volumes:
      - grafana:/var/lib/grafana
      - ./datasource.yaml:/etc/grafana/provisioning/datasources/tsmkit.yaml:ro
    environment:
      GF_SECURITY_ADMIN_PASSWORD: ${ADMIN_PASSWORD}
      READ_PASSWORD: ${READ_PASSWORD}

volumes:
  influxdb:
  grafana:
