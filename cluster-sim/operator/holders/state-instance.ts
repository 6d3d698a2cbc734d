/** An instance of a replicated state that takes snapshots and trims. It must answer with a prefix of its cluster's history, or stop. */
import type { ReplicatedState } from '../../../src/client/index.js';
import { sleep } from '../../../src/lib/base/ports/clock.js';
import { idOf, previousOf } from './held-stream.js';
import { Holder, type Life } from './holder.js';
import type { Holdings } from './holdings.js';

interface Chain {
  readonly count: number;
  readonly last: string;
  /** The first record that was applied after another than its own predecessor. */
  readonly misfit: string;
}

export class StateInstance extends Holder {
  readonly #idleMs: number;

  constructor(at: () => Holdings, id: number, idleMs: number) {
    super(at, id, 'instance');
    this.#idleMs = idleMs;
  }

  /** A new instance must be able to start from what the others have left. */
  async readOnce(): Promise<void> {
    const life = this.start();
    const read = async (): Promise<void> => this.#read(await this.#open(life));
    await this.at().operator.until('a new instance of the state', () => this.attempt(read));
    await life.client.close();
  }

  protected async hold(life: Life): Promise<void> {
    const state = await this.#open(life);
    for (;;) {
      await sleep(life.clock, this.random.exponential(this.#idleMs));
      await this.#read(state).catch((error: unknown) => {
        if (!this.isExpected(error)) throw error;
      });
    }
  }

  protected override broken(what: string): void {
    if (what.includes('no intact snapshot'))
      this.cluster.verdict.broken('trims-leave-a-snapshot', `${this.name}: ${what}`);
    else super.broken(what);
  }

  #open(life: Life): Promise<ReplicatedState<Chain>> {
    return life.client.replicatedState<Chain>(this.at().state.name, {
      name: 'chain',
      initial: () => ({ count: 0, last: '', misfit: '' }),
      apply: ({ count, last, misfit }, { text }) => ({
        count: count + 1,
        last: idOf(text),
        misfit: misfit || (previousOf(text) === last ? '' : `"${idOf(text)}" after "${last}"`),
      }),
      serialize: (chain) => JSON.stringify(this.#whole(chain)),
      deserialize: (bytes) => JSON.parse(bytes.toString()) as Chain,
      snapshotEvery: this.random.pick([5, 12, 40]),
      trim: true,
      onSnapshotError: (error) =>
        this.isExpected(error) || this.wentBack(life, error) || this.broken(error.stack ?? ''),
    });
  }

  async #read(state: ReplicatedState<Chain>): Promise<void> {
    const holdings = this.at();
    const { acknowledged, values } = holdings.state;
    const { count, last } = this.#whole(await state.read());
    this.cluster.count('answers of states checked');
    // Either cluster may have answered.
    if (this.at() !== holdings) return;
    this.cluster.verdict.require(
      count >= acknowledged && last === idOf(values[count - 1] ?? ''),
      'states-follow-one-history',
      () =>
        `${this.name} has ${count} records up to "${last}". ${holdings.operator.cluster.name} had acknowledged ` +
        `${acknowledged}, and has "${idOf(values[count - 1] ?? '')}" there`,
    );
  }

  #whole(chain: Chain): Chain {
    const { misfit } = chain;
    this.cluster.verdict.require(
      misfit === '',
      'states-follow-one-history',
      () => `${this.name} has applied ${misfit}`,
    );
    return chain;
  }
}
