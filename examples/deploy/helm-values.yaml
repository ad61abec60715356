# A Frond leaf node with the official NATS chart:
#   helm install edge nats/nats --values helm-values.yaml
# Set the image and the hub's URL, and create the secret `hub-creds` with the key `leaf.creds`.
config:
  # Frond does not replicate streams, so JetStream needs a single server. Its volume also holds
  # the spool.
  cluster:
    enabled: false
  jetstream:
    enabled: true
    merge:
      domain: edge
  leafnodes:
    enabled: true
    merge:
      remotes:
        - url: tls://hub.example.com:7422
          credentials: /etc/hub-creds/leaf.creds
          spool:
            subjects: ["telemetry.>"]
            dir: /data/spool

container:
  image:
    # Build it from the Dockerfile at the root of the repository.
    fullImageName: registry.example.com/frond:0.2.0
  merge:
    securityContext:
      allowPrivilegeEscalation: false
      readOnlyRootFilesystem: true
      capabilities:
        drop: [ALL]
  patch:
    - op: add
      path: /volumeMounts/-
      value: { name: hub-creds, mountPath: /etc/hub-creds, readOnly: true }

podTemplate:
  merge:
    spec:
      # The reloader gets the same user, so that it may signal the server.
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        runAsGroup: 1000
        fsGroup: 1000
        seccompProfile:
          type: RuntimeDefault
  patch:
    - op: add
      path: /spec/volumes/-
      value: { name: hub-creds, secret: { secretName: hub-creds } }

service:
  ports:
    # This server only dials out.
    leafnodes:
      enabled: false

# Frond serves /metrics on its monitoring port.
promExporter:
  enabled: false
