/** The members of a group and the instances of a state, which run through an operator's mistakes. The cluster itself runs the export. */
import { ExportKeeper } from './export-keeper.js';
import { awaitGroup, GroupMember } from './group-member.js';
import type { Holder } from './holder.js';
import type { Holdings } from './holdings.js';
import { StateInstance } from './state-instance.js';

/** The last instance is often idle until another history has passed its position. */
const idleMs = [800, 3000, 15_000];

export class Holders {
  readonly #at: () => Holdings;
  readonly #holders: readonly Holder[];

  /** @param at returns the holdings of the cluster that their addresses lead to */
  constructor(at: () => Holdings) {
    this.#at = at;
    let id = 5;
    this.#holders = [
      ...Array.from({ length: at().plan.members }, () => new GroupMember(at, (id += 1))),
      ...idleMs.map((ms) => new StateInstance(at, (id += 1), ms)),
    ];
    for (const holder of this.#holders) void holder.run();
  }

  /** Resolves when the group, the export and a new instance of the state have all records of a cluster that has recovered. */
  async check(): Promise<void> {
    const holdings = this.#at();
    await holdings.writeToAll();
    await Promise.all([
      awaitGroup(holdings),
      new ExportKeeper(holdings).check(),
      new StateInstance(this.#at, 5, 0).readOnce(),
    ]);
    holdings.settle();
  }

  kill(): void {
    for (const holder of this.#holders) holder.kill();
  }
}
