/** Fixed values of the JetStream protocol. */

/** The API level of nats-server 2.15. */
export const API_LEVEL = 5;
