# A fleet's device in a container. First run: frond fleet install pump-1.tar --dir device
services:
  frond:
    # From "docker build --tag frond ." in a clone.
    image: frond
    restart: unless-stopped
    # The owner of the folder. The server keeps its data and each pushed change there.
    user: "1000:1000"
    volumes: ["./device:/data"]
    command: ["--config", "server.conf"]

  # Your program. The device's ports have no login, and listen only on 127.0.0.1.
  sensor:
    image: eclipse-mosquitto
    restart: unless-stopped
    network_mode: "service:frond"
    command: ["sh", "-c", "while sleep 10; do mosquitto_pub -t tank/level -m 4.2; done"]
