/** The exports of the MQTT layer, which serves MQTT 3.1.1 and 5 on an engine. It has no I/O. */
export { Broker } from "./broker.ts";
export { SpooledCopies } from "./linked-stores/spooled-copies.ts";
export { StoreInterest } from "./linked-stores/store-interest.ts";
export type {
  LocalMessages,
  LoginCheck,
  MqttHost,
  MqttSettings,
  StoredMessage,
  StoreLocation,
} from "./host.ts";
export { mappedSubject } from "./messages/publisher.ts";
export { subjectMeantBy } from "./messages/topic.ts";
