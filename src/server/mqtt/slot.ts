/** Starts the MQTT broker if the `mqtt` block has a port. A reload cannot switch it on or off. */
import type { OperatorAccounts } from "../../auth/index.ts";
import { FeatureSlot } from "../../runtime/feature-slot.ts";
import type { Options } from "../../config/index.ts";
import type { Engine, Link } from "../../core/index.ts";
import type { LocalMessages, StoredMessage } from "../../mqtt/index.ts";
import type { MqttService } from "./service.ts";

export interface MqttServer {
  readonly engine: Engine;
  readonly options: Options;
  readonly isLameDuck: boolean;
  readonly authentication: {
    readonly operator: { readonly accounts: OperatorAccounts } | null;
    readonly program: { readonly check: object | null };
  };
  readonly remotes: { readonly all: readonly object[] };
  readonly listeners: { readonly acceptsLinks: boolean };
  readonly spools: {
    readonly service: {
      whenCommitted(link: Link, done: (isKept: boolean) => void, outlastsLink: boolean): boolean;
    } | null;
  };
  readonly jetstream: {
    readonly service: {
      isDisabledFor(account: string): boolean;
      writeFailure(account: string, stream: string): string | null;
      mqttMessages(account: string): LocalMessages | null;
      readAtOnce(account: string, stream: string, seq: number): StoredMessage | null;
      dateShift(account: string, stream: string, seq: number): number;
    } | null;
  };
  drive(work: () => void): void;
}

export class MqttSlot extends FeatureSlot {
  service: MqttService | null = null;
  readonly #server: MqttServer;

  constructor(server: MqttServer) {
    super();
    this.#server = server;
  }

  /** How spools treat the copies of MQTT messages. */
  get spoolPolicy(): MqttService["copies"] | undefined {
    return this.service?.copies;
  }

  /**
   * A remote's deny list, with the subjects of the stored and retained copies. If the store is
   * behind the link, the copies must cross it.
   */
  denyList(account: string, subjects: readonly string[]): readonly string[] {
    const { service } = this;
    return service?.locate(account).isLocal === true
      ? service.copies.withCopies(subjects)
      : subjects;
  }

  async start(): Promise<void> {
    const { mqtt } = this.#server.options;
    if (mqtt === null || mqtt.port === 0) return;
    const { MqttService } = await import("./service.ts");
    this.service = new MqttService(this.#server, mqtt);
  }

  override reloaded(): Promise<void> {
    return this.inTurn(() => this.service?.reloaded());
  }
}
