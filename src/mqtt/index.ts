/** The exports of the MQTT layer, which serves MQTT 3.1.1 and 5 on an engine. It has no I/O. */
export { Broker } from "./broker.ts";
export { COPY_POLICY, filteredSubjectOf } from "./linked-stores/copies.ts";
export { MESSAGES, SESSIONS, userSubjectOf } from "./store/store.ts";
export type { MqttHost, MqttSettings, StoreLocation } from "./host.ts";
