// Types of nested options, generated from the option tables by `npm run docs`; do not edit.

export interface JetstreamInput {
  /** `false` turns JetStream off and keeps the domain. Default: `true`. */
  readonly enabled?: boolean | undefined;
  /**
   * Streams are stored in the folder `jetstream` below this one. Without it, a command uses the
   * temporary folder and a program's server writes no files.
   */
  readonly storeDir?: string | null | undefined;
  /**
   * Total size of memory streams; 75 % of the machine's memory by default. A reload may raise it.
   */
  readonly maxMemoryStore?: number | string | null | undefined;
  /**
   * Total size of file streams; 75 % of the available disk space by default. A reload may raise it.
   */
  readonly maxFileStore?: number | string | null | undefined;
  /** The name by which other servers reach this JetStream. */
  readonly domain?: string | undefined;
  /**
   * How often files are synced to disk; `always` syncs before each acknowledgement. Default:
   * `2m0s`.
   */
  readonly syncInterval?: number | string | undefined;
  /** Refuse API requests with unknown JSON members. Default: `true`. */
  readonly strict?: boolean | undefined;
  /** Encrypts stored data with this secret. */
  readonly key?: string | undefined;
  /** The previous `key`, while it is being replaced. */
  readonly prevKey?: string | undefined;
  /** The cipher used with `key`. Default: `chacha`. */
  readonly cipher?: "chacha" | "aes" | undefined;
  /** Limits for all streams and consumers. */
  readonly limits?: JetstreamLimitsInput | undefined;
  /** Maximum number of messages queued for one stream. Default: `100000`. */
  readonly maxBufferedMsgs?: number | undefined;
  /** Maximum size of the messages queued for one stream. Default: `134217728`. */
  readonly maxBufferedSize?: number | string | undefined;
  /** Maximum number of queued API requests. Default: `10000`. */
  readonly requestQueueLimit?: number | undefined;
  /** Maximum number of queued INFO, NAMES and LIST requests. Defaults to `request_queue_limit`. */
  readonly infoQueueLimit?: number | null | undefined;
  /** `will_extend` is refused; see the JetStream guide. */
  readonly extensionHint?: string | undefined;
  /** Has no effect: only JetStream clusters use it. */
  readonly uniqueTag?: string | undefined;
  /** Has no effect: only JetStream clusters use it. */
  readonly maxOutstandingCatchup?: number | string | null | undefined;
  /** Has no effect: Node's thread pool limits concurrent disk operations. Default: `4096`. */
  readonly maxConcurrentIo?: number | undefined;
  /** Has no effect: only JetStream clusters use it. Default: `0`. */
  readonly metaCompact?: number | undefined;
  /** Has no effect: only JetStream clusters use it. Default: `0`. */
  readonly metaCompactSize?: number | string | undefined;
  /** Has no effect: only JetStream clusters use it. Default: `false`. */
  readonly metaCompactSync?: boolean | undefined;
  /** Not supported; use `key`. */
  readonly tpm?: false | Readonly<Record<string, never>> | null | undefined;
}

export interface AccountJetstreamInput {
  /** Total size of memory streams; -1 is unlimited. Default: `-1`. */
  readonly maxMemory?: number | undefined;
  /** Total size of file streams; -1 is unlimited. Default: `-1`. */
  readonly maxStore?: number | undefined;
  /** Streams; -1 is unlimited. Default: `-1`. */
  readonly maxStreams?: number | undefined;
  /** Consumers per stream; -1 is unlimited. Default: `-1`. */
  readonly maxConsumers?: number | undefined;
  /** Largest `max_ack_pending` of a consumer; -1 is unlimited. Default: `-1`. */
  readonly maxAckPending?: number | undefined;
  /** Largest `max_bytes` of a memory stream; -1 is unlimited. Default: `-1`. */
  readonly memoryMaxStreamBytes?: number | undefined;
  /** Largest `max_bytes` of a file stream; -1 is unlimited. Default: `-1`. */
  readonly storeMaxStreamBytes?: number | undefined;
  /** Every stream must set `max_bytes`. Default: `false`. */
  readonly maxBytesRequired?: boolean | undefined;
  /** Has no effect: only JetStream clusters use it. */
  readonly clusterTraffic?: string | undefined;
}

export interface JetstreamLimitsInput {
  /** Largest `max_ack_pending` of a consumer; 0 is unlimited. Default: `0`. */
  readonly maxAckPending?: number | undefined;
  /** Has no effect: only JetStream clusters use it. Default: `0`. */
  readonly maxHaAssets?: number | undefined;
  /** Largest batch of a pull request; 0 is unlimited. Default: `0`. */
  readonly maxRequestBatch?: number | undefined;
  /** Longest `duplicate_window`; 0 is unlimited. Default: `0s`. */
  readonly duplicateWindow?: number | string | undefined;
  /**
   * Consumers per stream when neither stream nor account sets a limit; -1 is unlimited. Default:
   * `1000`.
   */
  readonly defaultMaxConsumers?: number | undefined;
  /** Limits of atomic batches. */
  readonly batch?: JetstreamLimitsBatchInput | undefined;
}

export interface JetstreamLimitsBatchInput {
  /** Open atomic batches per stream; 0 means 50. Default: `0`. */
  readonly maxInflightPerStream?: number | undefined;
  /** Open atomic batches per server; 0 means 1000. Default: `0`. */
  readonly maxInflightTotal?: number | undefined;
  /** Messages per atomic batch; 0 means 1000. Default: `0`. */
  readonly maxMsgs?: number | undefined;
  /** Idle time after which a batch is abandoned; 0 means 10s. Default: `0s`. */
  readonly timeout?: number | string | undefined;
}
