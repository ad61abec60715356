# A Frond leaf node with the official NATS chart:
#   helm install edge nats/nats --values helm-values.yaml
# Set the image and the hub's URL, and create the secret `hub-creds` with the key `leaf.creds`.
config:
  # Frond does not replicate streams, so JetStream needs a single server. Its volume also holds
  # the spool.
  cluster:
    enabled: false
    # Routes reach every account, so a cluster does not render without their password:
    #   --set config.cluster.routeURLs.password=...
    routeURLs:
      user: route
      password:
        $tplYaml: '{{ if .Values.config.cluster.enabled }}{{ fail "set config.cluster.routeURLs.password" }}{{ end }}""'
  jetstream:
    enabled: true
    merge:
      domain: edge
  # The chart's own `leafnodes` block would also listen on port 7422, without a login.
  merge:
    leafnodes:
      remotes:
        - url: tls://hub.example.com:7422
          credentials: /etc/hub-creds/leaf.creds
          spool:
            subjects: ["telemetry.>"]
            dir: /data/spool
    # The init container writes `server_name` there. The chart would call every site edge-nats-0.
    $include: ../../data/name.conf
  patch:
    - op: remove
      path: /server_name

reloader:
  natsVolumeMountPrefixes: [/etc/, /data]

container:
  image:
    # Build it from the Dockerfile at the root of the repository.
    fullImageName: registry.example.com/frond:TAG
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
      initContainers:
        - name: name-site
          image: { $tplYaml: "{{ .Values.container.image.fullImageName }}" }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          env:
            - name: POD_NAME
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
            - name: NAME
              value: { $tplYaml: "{{ .Values.config.serverNamePrefix }}$(POD_NAME)" }
          volumeMounts:
            - name: { $tplYaml: '{{ include "nats.fullname" . }}-js' }
              mountPath: /data
          workingDir: /data
          # A new volume gets a random suffix. One that has a spool keeps the name that it has used.
          command:
            - sh
            - -ec
            - |
              [ ! -s name.conf ] || exit 0
              [ -d spool ] || NAME="$NAME-`od -An -N6 -tx1 /dev/urandom | tr -d ' '`"
              echo "server_name: \"$NAME\"" > name.conf
              sync name.conf
  patch:
    - op: add
      path: /spec/volumes/-
      value: { name: hub-creds, secret: { secretName: hub-creds } }

# Frond serves /metrics on its monitoring port.
promExporter:
  enabled: false
