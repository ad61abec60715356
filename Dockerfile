# An image of frond-server and frond. docs/operating/deployment.md explains how to use it.
FROM node:26-slim AS build
WORKDIR /src
COPY . .
RUN npm ci --ignore-scripts && npm pack
RUN npm install --global --prefix /opt/frond ./frond-*.tgz
# The NATS Helm chart runs `nats-server` to start lame duck mode.
RUN ln -s frond-server /opt/frond/bin/nats-server

FROM node:26-slim
# Compose files for nats-server check its health with wget or nc, and `--signal` finds the server with pgrep.
RUN apt-get update && apt-get install --yes --no-install-recommends netcat-openbsd procps wget && rm -rf /var/lib/apt/lists/*
# With -N, `echo PING | nc` ends after its input, as it does in Alpine.
RUN printf '#!/bin/sh\nexec nc.openbsd -N "$@"\n' >/usr/local/bin/nc && chmod 755 /usr/local/bin/nc
# The paths of the server in the nats images.
RUN ln -s /opt/frond/bin/nats-server / && ln -s /opt/frond/bin/nats-server /usr/local/bin/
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
# The commands look for a configuration's relative paths in this folder and in `/`.
ENV FROND_IMAGE_VOLUME=/data
# A new volume gets the owner and mode of the folder that it covers. Any user may use JetStream's default folder.
RUN install --directory --owner=node --group=node /data /data/jetstream && install --directory --mode=1777 /tmp/nats /tmp/nats/jetstream
# A command `sh -c` often writes its configuration here.
RUN install --directory --owner=node --group=node /etc/nats
# The user `node`. Kubernetes needs the number to verify `runAsNonRoot`.
USER 1000:1000
WORKDIR /data
VOLUME /data
EXPOSE 4222 8222
HEALTHCHECK --interval=30s --timeout=10s --start-period=30s \
  CMD ["frond-server", "--healthcheck"]
ENTRYPOINT ["/opt/frond/entrypoint.sh"]
CMD ["--config", "/etc/frond/server.conf"]
