/** A node's data directory at one instant, as a snapshot of its volume has it. */
import type { SimulatedNode } from '../nodes/simulated-node.js';
import type { SimulatedDisk } from '../simulated-disk.js';
import { SimulatedStoreProvider } from '../simulated-ordered-store.js';

export class Backup {
  readonly nodeId: number;
  readonly #disk: SimulatedDisk;
  readonly #stores: SimulatedStoreProvider;

  constructor({ id, clock, serviceRandom: random, disk, stores }: SimulatedNode) {
    this.nodeId = id;
    this.#disk = disk.copy(clock, random);
    this.#stores = new SimulatedStoreProvider({ clock, random });
    this.#stores.fillFrom(stores);
  }

  /** The node must be down. */
  putOn({ disk, stores }: SimulatedNode): void {
    disk.fillFrom(this.#disk);
    stores.fillFrom(this.#stores);
  }
}
