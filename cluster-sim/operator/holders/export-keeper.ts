/** Flushes the export, and holds its files against the cluster's history. If it has stopped, docs/read/export.md is followed. */
import type { ExportDescription } from '../../../src/client/index.js';
import type { Connection } from '../../../src/client/routing/connection.js';
import { isLogboomError } from '../../../src/lib/base/errors.js';
import { methods } from '../../../src/lib/proto/methods.js';
import { Actor } from '../../clients/actor.js';
import type { StreamEpoch } from '../../exports/export-book.js';
import { exportsLocation } from '../../exports/export-world.js';
import { NotYet } from '../operator.js';
import { heldTopic, type Holdings } from './holdings.js';

const name = 'archive';
const call = { deadlineMs: 30_000 };

export class ExportKeeper extends Actor {
  readonly #holdings: Holdings;
  readonly #connection: Connection;

  constructor(holdings: Holdings) {
    super({ cluster: holdings.operator.cluster, id: 4, isRunning: () => true }, 'holders', 'keeper of the export');
    this.#holdings = holdings;
    this.#connection = this.connect(this.startProcess());
  }

  async check(): Promise<void> {
    await this.#holdings.operator.insist('a flush of the export', () => this.#flush());
    this.#connection.close();
    this.cluster.count('archives checked');
  }

  async #flush(): Promise<void> {
    const { operator, shards } = this.#holdings;
    const { location } = await this.#describeOrCreate();
    const acknowledged = shards.map(({ values, acknowledged: count }) => values.slice(0, count));
    const before = await this.#epochs();
    const stop = await operator.client.exports.flush(name, call).then(
      () => undefined,
      (error: unknown) => {
        if (isLogboomError(error, 'EXPORT_FAILED') && error.message.includes('has other records under')) return error;
        throw error;
      },
    );
    const epochs = await this.#epochs();
    if (epochs.some((each, shard) => each.at(-1)?.epoch !== before[shard]?.at(-1)?.epoch))
      throw new NotYet('a new epoch');
    if (stop !== undefined) return this.#giveUp(stop, epochs);
    const book = this.cluster.exports?.bookOf(location);
    for (const [shard, values] of acknowledged.entries()) book?.archived(shard, epochs[shard] ?? [], values);
  }

  async #giveUp(stop: Error, epochs: readonly (readonly StreamEpoch[])[]): Promise<never> {
    const { operator, shards } = this.#holdings;
    const shard = shards.findIndex((each) => stop.message.includes(`stream "${each.name}"`));
    this.cluster.verdict.require(
      shards[shard]?.isContested(epochs[shard]?.at(-1)?.epoch ?? 0) === true,
      'archives-have-one-history',
      () => `${operator.cluster.name} shares its epoch with no other copy, and ${stop.message}`,
    );
    await operator.client.exports.delete(name, call);
    this.cluster.count('exports that stopped for a lost history');
    throw new NotYet('the export needs another location');
  }

  async #describeOrCreate(): Promise<Pick<ExportDescription, 'location'>> {
    const { operator, plan } = this.#holdings;
    const { exports } = operator.client;
    return exports.describe(name, call).catch((error: unknown) => {
      if (!isLogboomError(error, 'EXPORT_NOT_FOUND')) throw error;
      const { fileBytes, fileAgeMs } = plan.export;
      const location = `${exportsLocation}/${name}-${this.random.nextUint32()}`;
      return exports.create(name, { ...call, topic: heldTopic, location, fileBytes, fileAgeMs });
    });
  }

  #epochs(): Promise<(readonly StreamEpoch[])[]> {
    const epochsOf = async (stream: string): Promise<readonly StreamEpoch[]> =>
      (await this.#connection.unary(methods.GetStream, { name: stream }, { stream, idempotent: true })).epochs;
    return Promise.all(this.#holdings.shards.map((shard) => epochsOf(shard.name)));
  }
}
