/** The ports of a generated fleet. Each has a flag of `frond fleet create` with its name. */
export const PORTS = {
  port: [4222, "The hub's port for the office"],
  leafPort: [7422, "The hub's port for devices"],
  clusterPort: [6222, "The hub's port for the other members of its cluster"],
  monitorPort: [8222, "The hub's local monitoring port"],
  devicePort: [4222, "A device's port for NATS programs"],
  deviceMqttPort: [1883, "A device's port for MQTT programs"],
  deviceMonitorPort: [8222, "A device's local monitoring port"],
} as const;

export type Ports = Readonly<Record<keyof typeof PORTS, number>>;

export const PORT_NAMES = Object.keys(PORTS) as (keyof Ports)[];

export const flagOf = (name: keyof Ports): string =>
  `--${name.replaceAll(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`)}`;
