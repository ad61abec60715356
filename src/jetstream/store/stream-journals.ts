/** The open journals in a stream's folder, such as those of its consumers. */
import { folderName } from "../../storage/index.ts";
import { ConsumerJournal, volatileConsumer } from "./consumer-journal.ts";
import { vacateFolder } from "./folders.ts";
import type { ConsumerStore, Recovered } from "./message-store.ts";
import { recoverAssets } from "./recovery.ts";
import type { Place, StoreContext } from "./stored-asset.ts";

export class StreamJournals {
  readonly #context: StoreContext;
  readonly #place: Place;
  readonly #byFolder = new Map<string, ConsumerJournal>();

  /** `place` is the stream's. */
  constructor(context: StoreContext, place: Place) {
    this.#context = context;
    this.#place = place;
  }

  all(): ConsumerJournal[] {
    return [...this.#byFolder.values()];
  }

  recoverConsumers(): Recovered<ConsumerStore>[] {
    const { disk, folder } = this.#place;
    const changes = this.#context.consumerChanges;
    const open = (at: string, name: string): ConsumerJournal => {
      const consumer = this.open(at, name);
      try {
        changes?.replay(at, consumer);
      } catch (error) {
        consumer.retire();
        throw error;
      }
      return consumer;
    };
    const restored = changes?.recoveredBelow(folder).map((name) => folderName(name));
    const shelf = { context: this.#context, disk, parent: `${folder}/consumers`, open };
    return recoverAssets(shelf, restored);
  }

  createConsumer(name: string, meta: string, inMemory: boolean): ConsumerStore {
    const { disk } = this.#place;
    if (disk.isVolatile) return volatileConsumer(this.#context, meta);
    const folder = `${this.#place.folder}/consumers/${folderName(name)}`;
    if (this.#byFolder.has(folder)) throw new Error(`consumer '${name}' is already stored`);
    vacateFolder(this.#context, disk, folder);
    if (inMemory) return volatileConsumer(this.#context, meta);
    const consumer = this.open(folder, name);
    consumer.initialize(name, meta);
    return consumer;
  }

  open(folder: string, name: string): ConsumerJournal {
    const journal =
      this.#byFolder.get(folder) ??
      new ConsumerJournal(this.#context, {
        ...this.#place,
        folder,
        label: `consumer '${name}' of ${this.#place.label}`,
        released: () => this.#byFolder.delete(folder),
      });
    this.#byFolder.set(folder, journal);
    return journal;
  }
}
