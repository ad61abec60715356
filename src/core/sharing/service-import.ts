/**
 * HOT PATH (service import benchmark). Makes another account's service available under a local
 * subject. An internal subscription in the importing account forwards each request to the exporter.
 */
import { latin1, type Latin1, utf8ToLatin1 } from "../bytes/ascii.ts";
import type { SharingHost } from "./host.ts";
import { KIND_CLIENT } from "../model/link/kinds.ts";
import type { Link, Receiver, Subscription } from "../model/link/link.ts";
import { deliverFromPeer } from "../routing/rewrite/stored-subject.ts";
import { IMPORTED_NOT, type Message } from "../model/message.ts";
import { publishFilterOf } from "../model/link/identity.ts";
import type { MessageTrace } from "../model/message-trace.ts";
import { KEEP_REPLY } from "../routing/rewrite/rewrite.ts";
import {
  isJetStreamAction,
  isServedInAccount,
  isSystemRequest,
  JETSTREAM_PREFIX,
} from "../subject/jetstream-subjects.ts";
import { RewriteCache, RewrittenSubject } from "../routing/rewrite/rewrite-cache.ts";
import { hasWildcard } from "../subject/subject.ts";
import {
  compileTransform,
  destinationPattern,
  longestRenamed,
  numberWildcards,
} from "../subject/transform.ts";
import type { Account } from "../model/account/account.ts";
import type { ServiceImportSpec } from "../model/account/account-spec.ts";
import type { LatencySpec, ServiceExportSpec } from "../model/account/exports.ts";
import { Measurement, sampled } from "./latency.ts";
import { type InfoDetail, RequestInfo, anonymousHeader } from "./request-info.ts";
import { ImportGrant } from "./import-grant.ts";
import { mappingsOf } from "./mappings.ts";
import { isAck, type Response, responsesOf } from "./responses.ts";
import { TraceCrossing } from "./trace-crossing.ts";
import { removeSubscription } from "../registry/subscriptions.ts";
import { permittedAs } from "../subject/gateway-reply.ts";

/** The server's own messages get 1/64 of `max_import_crossings`, but at least 16. */
const OWN_PART = 64;
const MIN_OWN_CROSSINGS = 16;

export class ServiceImport implements Receiver {
  /** The local subjects that are imported. */
  readonly pattern: Latin1;
  subscription: Subscription | null = null;
  readonly isLocal = true;
  readonly #engine: SharingHost;
  readonly #importer: Account;
  readonly #exporter: Account;
  readonly #grant: ImportGrant;
  readonly #offer: ServiceExportSpec;
  readonly #target: RewrittenSubject | null;
  readonly #targets: RewriteCache | null;
  /** The most bytes by which the exporter's subject is longer than the local one. */
  readonly #gain: number;
  readonly #share: boolean;
  readonly #info: RequestInfo;
  /** For requests that have come through another import. */
  readonly #chained: RequestInfo;

  constructor(
    engine: SharingHost,
    importer: Account,
    exporter: Account,
    spec: ServiceImportSpec,
    offer: ServiceExportSpec,
  ) {
    this.#engine = engine;
    this.#importer = importer;
    this.#exporter = exporter;
    this.#grant = new ImportGrant(importer, spec);
    this.#offer = offer;
    this.#share = spec.share;
    const wild = hasWildcard(spec.subject);
    this.pattern = utf8ToLatin1(wild ? destinationPattern(numberWildcards(spec.to)) : spec.to);
    this.#gain = utf8ToLatin1(spec.subject).length - this.pattern.length;
    this.#target = wild
      ? null
      : new RewrittenSubject(utf8ToLatin1(spec.subject), engine.accounts.hashKey);
    this.#targets = wild
      ? new RewriteCache(engine.accounts.hashKey, importer.caches, targetOf(spec))
      : null;
    this.#info = new RequestInfo(engine, this.#detail(""));
    this.#chained = new RequestInfo(engine, {
      through: importer.name,
      full: false,
      server: spec.share || this.#isSystem,
    });
  }

  stop(): void {
    if (this.subscription !== null) removeSubscription(this.#engine, this.subscription);
    this.#targets?.clear();
  }

  /** Delivers a request in the exporting account. */
  receive(source: Link | null, m: Message, _queue: Latin1): number {
    const engine = this.#engine;
    // The cluster member that first received the request has already imported it.
    if (source?.kind.carriesManyAccounts === true && m.imported === IMPORTED_NOT) return 0;
    if (!this.#mayCross(m) || !this.#fits(m)) return 0;
    if (engine.router.rewriter.cameThrough(this.#offer)) return 0;
    const exporter = this.#exporter;
    const target = this.#target ?? (this.#targets as RewriteCache).of(m);
    const subject = mappingsOf(exporter)?.choose(target) ?? target;
    if (isJetStreamAction(subject.text) && isRedirected(engine, source, m)) return 0;
    if (this.#isSystem && isServedInAccount(subject.text)) return 0;
    // Without headers, the server that answers could not tell the requester's account.
    // The request counts as delivered, because nats-server ignores it without a 503.
    if (this.#isSystem && isSystemRequest(subject.text) && source?.account !== exporter) return 1;
    const { latency } = this.#offer;
    const traced = latency === null || m.isMetric ? null : sampled(engine, latency, m);
    const measurement =
      traced === null || latency === null ? null : this.#measure(latency, source, traced);
    let reply: Uint8Array | null = null;
    let response: Response | null = null;
    if (m.replyEnd === 0) measurement?.badRequest(engine, source);
    else if (isAck(m)) reply = KEEP_REPLY;
    else {
      response = responsesOf(engine, exporter).open(
        this.#importer,
        m,
        this.#offer,
        measurement,
        this.#grant,
        target.text,
      );
      const requester = source ?? m.identity;
      if (requester?.account === this.#importer)
        response.requesterFilter = publishFilterOf(requester);
      reply = response.subject;
    }
    const { trace } = m;
    const crossing = trace === null ? null : this.#cross(trace, m, subject, target.text);
    const info = this.#header(source, m, subject.text);
    const header = crossing?.header(m, info) ?? info;
    const inner =
      crossing?.ends === true
        ? null
        : engine.router.rewriter.enter(m, subject, reply, header, this.#offer);
    if (inner === null) {
      crossing?.leave();
      if (response !== null) responsesOf(engine, exporter).remove(response);
      return 0;
    }
    inner.queues = null;
    if (crossing !== null) inner.trace = crossing.onward;
    const match = exporter.resolve(inner);
    if (match.result.servers.length > 0 || match.result.queues.length > 0)
      engine.output.announcer.announceNow();
    const delivered = deliverFromPeer(engine, source, inner, match);
    engine.router.rewriter.leave();
    crossing?.leave();
    if (response !== null && (delivered === 0 || crossing?.isUnanswered === true)) {
      if (delivered === 0) measurement?.unavailable(engine);
      responsesOf(engine, exporter).remove(response);
    }
    return delivered;
  }

  #mayCross(m: Message): boolean {
    const { options, limits, router } = this.#engine;
    const limit = options.maxImportCrossings;
    // Each crossing may make the server publish a message, so its own messages get a lower limit.
    const isOwn = router.queue.isDelivering;
    const may = router.rewriter.mayCross(
      m,
      isOwn ? Math.min(limit, Math.max(MIN_OWN_CROSSINGS, limit / OWN_PART)) : limit,
    );
    if (may && !router.rewriter.isFull) return true;
    limits.report(may ? "import_depth" : "max_import_crossings", this.#importer.name);
    return false;
  }

  #fits({ subjectStart, subjectEnd }: Message): boolean {
    const { options, limits } = this.#engine;
    const length = subjectEnd - subjectStart;
    if (length + this.#gain <= longestRenamed(length, options.bounds.renamedSubject)) return true;
    limits.report("renamed_subject", this.#importer.name);
    return false;
  }

  #cross(
    trace: MessageTrace,
    m: Message,
    subject: RewrittenSubject,
    request: Latin1,
  ): TraceCrossing {
    const [offer, grant] = [this.#offer, this.#grant];
    const openWayBack = (via: Uint8Array): Response =>
      responsesOf(this.#engine, this.#exporter).openTo(
        this.#importer,
        via,
        offer,
        null,
        grant,
        request,
      );
    return new TraceCrossing(trace, m, {
      to: this.#exporter,
      subject: subject.text,
      openWayBack: offer.allowTrace ? openWayBack : null,
    });
  }

  get #isSystem(): boolean {
    return this.#exporter.name === this.#engine.options.systemAccount;
  }

  #detail(through: string): InfoDetail {
    return { through, full: this.#share, server: this.#isSystem };
  }

  #header(source: Link | null, m: Message, to: Latin1): Uint8Array | null {
    const sender = source ?? m.identity;
    if (sender === null || !this.#engine.options.headers) return anonymousHeader(m);
    const info = sender.account === this.#importer ? this.#info : this.#chained;
    return info.header(sender, m, to);
  }

  #measure(latency: LatencySpec, source: Link | null, header: string): Measurement {
    const by = { link: source, detail: this.#detail(""), header };
    return new Measurement(this.#engine, latency, this.#exporter, by);
  }
}

/**
 * Whether a message would reach the JetStream API at a subject that its sender did not choose. The
 * requester chooses the subject of a reply, and a consumer's creator that of its deliveries.
 */
function isRedirected({ router }: SharingHost, source: Link | null, view: Message): boolean {
  if (router.rewriter.wasAnswer) return true;
  const m = router.rewriter.asSent(view);
  const subject = latin1(m.bytes, m.subjectStart, m.subjectEnd);
  // JetStream's own subjects were already refused as replies and delivery subjects.
  if (isJetStreamAction(subject)) return false;
  if (source?.isAnswering === true || subject.startsWith("_R_.")) return true;
  if (source?.kind === KIND_CLIENT) return false;
  // A delivery from another server's JetStream has no reply, or an ack subject.
  return (
    m.replyEnd === 0 ||
    permittedAs(latin1(m.bytes, m.replyStart, m.replyEnd)).startsWith(JETSTREAM_PREFIX)
  );
}

/** Maps a local subject to the exporter's, by reversing the import's transform. */
function targetOf(spec: ServiceImportSpec): (subject: Latin1) => Latin1 {
  if (spec.to === spec.subject) return (subject) => subject;
  const made = compileTransform(spec.subject, numberWildcards(spec.to), true);
  if ("fault" in made) return () => "";
  return (subject) => made.reverse(subject) ?? "";
}
