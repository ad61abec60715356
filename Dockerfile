# An image of frond-server and frond. docs/deployment.md explains how to use it.
FROM node:24-slim AS build
WORKDIR /src
COPY . .
RUN npm ci --ignore-scripts && npm pack
RUN npm install --global --prefix /opt/frond ./frond-*.tgz
# The NATS Helm chart runs `nats-server` to start lame duck mode.
RUN ln -s frond-server /opt/frond/bin/nats-server

FROM node:24-slim
# Compose files for nats-server usually check its health with wget.
RUN apt-get update && apt-get install --yes --no-install-recommends wget && rm -rf /var/lib/apt/lists/*
COPY --from=build /opt/frond /opt/frond
COPY examples/deploy/server.conf /etc/frond/server.conf
# The entry point compares the two copies to see whether a file is mounted over the first.
COPY examples/deploy/server.conf /opt/frond/server.conf
COPY examples/deploy/entrypoint.sh /opt/frond/entrypoint.sh
# A checkout may have other file modes, or CRLF line ends.
RUN sed -i 's/\r$//' /opt/frond/entrypoint.sh && chmod 755 /opt/frond/entrypoint.sh && chmod 644 /etc/frond/server.conf /opt/frond/server.conf
ENV PATH=/opt/frond/bin:$PATH
# The server records its ports here for the health check. The folder is writable even with --read-only.
ENV FROND_HEALTH_FILE=/dev/shm/frond-health.json
RUN install --directory --owner=node --group=node /data
# The user `node`. Kubernetes needs the number to verify `runAsNonRoot`.
USER 1000:1000
WORKDIR /data
VOLUME /data
EXPOSE 4222 8222
HEALTHCHECK --interval=30s --timeout=10s --start-period=30s \
  CMD ["frond-server", "--healthcheck"]
ENTRYPOINT ["/opt/frond/entrypoint.sh"]
CMD ["--config", "/etc/frond/server.conf"]
