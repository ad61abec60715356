/** Atomic batches (ADR-50): members wait in memory, and the commit stores all of them or none. */
import {
  appendHeader,
  getHeader,
  type JsonObject,
  type Latin1,
  latin1ToUtf8,
  omitEmpty,
} from "../../../core/index.ts";
import { advise } from "../../base/advisories.ts";
import { type ApiError, apiError } from "../../base/errors.ts";
import type { Inbound } from "../../base/host.ts";
import { OUT_OF_MEMORY } from "../../base/memory.ts";
import { checkAccountLimit, checkBatchArrival, checkBatchMember, Staged } from "./checks.ts";
import {
  batchAckMembers,
  MAX_BATCH_ID_LENGTH,
  meetsRequiredLevel,
  OpenBatches,
} from "./open-batches.ts";
import { headerText, type Publication } from "./publication.ts";
import type { PublishAcks } from "./publish-acks.ts";
import type { WrittenStream } from "./writer.ts";

const COMMIT_HEADER = "Nats-Batch-Commit";
/** The memory of a member besides its bytes. */
const MEMBER_OVERHEAD = 1024;
const ACCOUNT_FULL = apiError("accountResourcesExceeded").errCode;

type AbandonReason = "timeout" | "large" | "incomplete" | "unsupported";

interface Batch {
  readonly members: Publication[];
  /** What the members count towards the storage limit, and the memory that they take. */
  bytes: number;
  memory: number;
}

export class AtomicBatches {
  readonly #stream: WrittenStream;
  readonly #responses: PublishAcks;
  readonly #open: OpenBatches<Batch>;

  constructor(stream: WrittenStream, responses: PublishAcks) {
    this.#stream = stream;
    this.#responses = responses;
    this.#open = new OpenBatches(stream, "atomic", (id) => this.#abandon(id, "timeout"));
  }

  clear(): void {
    for (const id of this.#open.ids()) this.#close(id);
  }

  receive(request: Inbound, pub: Publication): ApiError | null {
    const { batchId } = pub.headers;
    const error = checkBatchArrival(this.#stream, pub) ?? this.#take(request, pub);
    // The batch must not keep the account full until it times out.
    if (error?.errCode === ACCOUNT_FULL && this.#open.use(batchId)) this.#abandon(batchId, "large");
    if (error !== null) this.#responses.error(request, error);
    return error;
  }

  #take(request: Inbound, pub: Publication): ApiError | null {
    const { config, options } = this.#stream;
    const id = pub.headers.batchId;
    if (!config.allow_atomic) return apiError("atomicPublishDisabled");
    if (id.length > MAX_BATCH_ID_LENGTH) return apiError("atomicPublishInvalidBatchID");
    const header = headerText(pub.view);
    const seqText = getHeader(header, "Nats-Batch-Sequence") ?? "";
    if (!/^\d{1,20}$/.test(seqText)) return apiError("atomicPublishMissingSeq");
    const seq = Number(seqText);
    const commit: string | undefined = getHeader(header, COMMIT_HEADER);
    const { maxBatchSize } = options.limits;
    const isTooLong = (commit === "eob" ? seq - 1 : seq) > maxBatchSize;
    const tooLong = isTooLong ? apiError("atomicPublishTooLargeBatch", maxBatchSize) : null;

    let batch = this.#open.use(id);
    if (batch === undefined) {
      if (seq !== 1) return tooLong ?? apiError("atomicPublishIncompleteBatch");
      batch = { members: [], bytes: 0, memory: 0 };
      if (!this.#open.open(id, batch, this.#stream.options.limits.batchTimeout))
        return apiError("atomicPublishTooManyInflight");
    }
    if (commit !== undefined && commit !== "1" && commit !== "eob") {
      this.#close(id);
      return apiError("atomicPublishInvalidBatchCommit");
    }
    if (!meetsRequiredLevel(pub)) {
      return this.#refuse(id, "unsupported", apiError("requiredApiLevel"));
    }
    if (seq !== batch.members.length + 1 || (seq === 1 && commit === "eob")) {
      return this.#refuse(id, "incomplete", apiError("atomicPublishIncompleteBatch"));
    }
    if (tooLong !== null) return this.#refuse(id, "large", tooLong);
    const noRoom = commit === "eob" ? null : this.#stage(batch, pub);
    if (noRoom !== null) return this.#refuse(id, "large", noRoom);
    if (commit !== undefined) return this.#commit(request, id, batch, commit === "eob");
    this.#responses.json(request, null);
    return null;
  }

  /** Keeps a member, which counts towards the account's storage limit from now on. */
  #stage(batch: Batch, pub: Publication): ApiError | null {
    const { store, options, memory, accountUsage } = this.#stream;
    const size = pub.sizeIn(store);
    const held = size + pub.headerSize + MEMBER_OVERHEAD;
    // The commit writes all members in one step.
    if (batch.bytes + size > options.maxBufferedSize) {
      return apiError("atomicPublishTooLargeBatch", "more bytes than max_buffered_size");
    }
    if (!memory.transfers.admits(held)) return OUT_OF_MEMORY;
    batch.members.push(pub.clone());
    batch.bytes += size;
    batch.memory += held;
    accountUsage.staged += size;
    memory.transfers.charge(held);
    return null;
  }

  #commit(request: Inbound, id: Latin1, { members }: Batch, isEndMarker: boolean): ApiError | null {
    const stream = this.#stream;
    const { store, writer } = stream;
    this.#close(id);
    const staged = new Staged();
    for (const member of members) {
      if (member.headers.expectedLastMsgId !== "") {
        return apiError("atomicPublishUnsupportedHeaderBatch", "Nats-Expected-Last-Msg-Id");
      }
      const error = checkBatchMember(stream, member, staged);
      if (error !== null) return error;
      staged.add(member, member.sizeIn(store));
    }
    let error = checkAccountLimit(stream, staged.bytes);
    if (error !== null) return error;
    if (isEndMarker) members.at(-1)?.editHeader((block) => appendHeader(block, COMMIT_HEADER, "1"));
    store.atomically(() => {
      for (const member of members) error ??= writer.writeChecked(member);
    });
    if (error !== null) return error;
    this.#responses.ack(request, store.lastSeq, batchAckMembers(id, members.length));
    return null;
  }

  #close(id: Latin1): void {
    const batch = this.#open.close(id);
    if (batch === undefined) return;
    this.#stream.accountUsage.staged -= batch.bytes;
    this.#stream.memory.transfers.release(batch.memory);
  }

  #refuse(id: Latin1, reason: AbandonReason, error: ApiError): ApiError {
    this.#abandon(id, reason);
    return error;
  }

  /** Drops the batch and tells the account and the system account. */
  #abandon(id: Latin1, reason: AbandonReason): void {
    const { host, bus, name, account, options } = this.#stream;
    this.#close(id);
    const members = (): JsonObject => ({
      stream: name,
      domain: omitEmpty(options.domain),
      batch: latin1ToUtf8(id),
      reason,
    });
    const [subject, type] = [`STREAM.BATCH_ABANDONED.${name}`, "stream_batch_abandoned"];
    advise(host, bus, subject, type, members);
    advise(host, host.systemBus, subject, type, () => ({ account: account.name, ...members() }));
  }
}
