# A hub and a leaf node: LEAF_PASSWORD=... docker compose up --build
# The password becomes part of a URL, so use letters and digits.
x-frond: &frond
  build: ../..
  restart: unless-stopped
  read_only: true
  tmpfs: [/tmp]
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]

services:
  hub:
    <<: *frond
    environment:
      # The inner quotes make the value a string for the configuration parser.
      LEAF_PASSWORD: '"${LEAF_PASSWORD:?set LEAF_PASSWORD}"'
    volumes: ["./hub.conf:/etc/frond/server.conf:ro", "hub:/data"]
    ports: ["127.0.0.1:4222:4222", "127.0.0.1:8222:8222"]

  leaf:
    <<: *frond
    environment:
      HUB_URL: '"nats://edge:${LEAF_PASSWORD}@hub:7422"'
    volumes: ["./leaf.conf:/etc/frond/server.conf:ro", "leaf:/data"]
    ports: ["127.0.0.1:4223:4222", "127.0.0.1:8223:8222"]

volumes:
  hub:
  leaf:
