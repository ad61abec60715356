/** This program must compile against every later release. `scripts/record-release.mjs` wrote its first lines. */
export type Needed<T> = { [K in keyof T]-?: {} extends Pick<T, K> ? never : K }[keyof T];
export declare function some<T>(): T;

some<Needed<import("frond/config").MqttListenerOptions> & string>() satisfies "allowAnonymous" | "host" | "port" | "tls";
some<Needed<import("frond").JetstreamBucketsAcceptLossInput> & string>() satisfies never;
some<Needed<import("frond").JetstreamBucketsInput> & string>() satisfies never;
some<Needed<import("frond").JetstreamMirrorInput> & string>() satisfies never;
some<Needed<import("frond").JetstreamStreamsAcceptLossInput> & string>() satisfies never;
some<Needed<import("frond").JetstreamStreamsInput> & string>() satisfies never;
some<Needed<import("frond").MqttListenersInput> & string>() satisfies never;
