/** In the place of `src/server/api`, where the simulator wires replicas together: checks, routes, proposes, reads. */
import { crc32 } from 'node:zlib';
import { asLsn, asPartitionId } from '../../src/lib/base/ids.js';
import { nextIdentity } from '../../src/lib/base/ports/random.js';
import { supportedFeatureLevel } from '../../src/core/metadata/index.js';
import { fromNewestState } from '../../src/server/api/streams/read-bounds.js';
import {
  appendCommand,
  createStreamCommand,
  defaultStreamsLimits,
  deleteStreamCommand,
  encodeCommand,
  expectResult,
  getProducer,
  historyReader,
  PageReader,
  parseRecordBatch,
  requireStream,
  resetTimeCommand,
  updateStreamCommand,
  verifyBatch,
  type AppendConditions,
  type Page,
  type StreamsCommand,
  type StreamsResult,
  type StreamView,
} from '../../src/core/streams/index.js';
import { SimulatedCompressor } from '../simulated-compressor.js';
import type { SimulatedNode } from '../nodes/simulated-node.js';
import type { Manager } from '../nodes/surroundings.js';
import type { LocalLimits, StreamPlan } from '../plan.js';
import type {
  Appended,
  Batch,
  NodeCalls,
  PageRequest,
  SeenPage,
  SeenProducer,
  SeenStream,
  StreamBounds,
} from './node-calls.js';
import { AppliedCommands } from './observed-machine.js';
import { recordsOf } from './records.js';

const limits = defaultStreamsLimits;

type Replica = ReturnType<Manager['replicaOf']>;

export class NodeService implements NodeCalls {
  readonly #node: SimulatedNode;
  readonly #manager: Manager;
  readonly #onProposed: (commandKey: number) => void;

  /**
   * @param manager of the process that took the call
   * @param onProposed told the key of each command as it is proposed, so that its fate can be looked up should the answer be lost
   */
  constructor(node: SimulatedNode, manager: Manager, onProposed: (commandKey: number) => void) {
    this.#node = node;
    this.#manager = manager;
    this.#onProposed = onProposed;
  }

  async append(stream: StreamPlan, { bytes }: Batch, conditions: AppendConditions): Promise<Appended> {
    const replica = this.#replicaOf(stream);
    const batch = await verifyBatch(parseRecordBatch(bytes), { compressor: this.#compressor, crc32, limits });
    const command = await fromNewestState(replica, () =>
      appendCommand(requireStream(replica.machine, stream.name), batch, conditions, limits),
    );
    return expectResult(await this.#propose(replica, command), 'appended');
  }

  async createStream(stream: StreamPlan): Promise<StreamBounds> {
    const { name, retentionBytes, retentionAgeMs } = stream;
    const request = { name, config: { retentionBytes, retentionAgeMs }, fencingToken: '', ifNotExists: true };
    const command = createStreamCommand(request, nextIdentity(this.#node.serviceRandom), limits);
    return expectResult(await this.#propose(this.#replicaOf(stream), command), 'stream-created').stream;
  }

  async deleteStream(stream: StreamPlan): Promise<void> {
    const replica = this.#replicaOf(stream);
    const command = await fromNewestState(replica, () =>
      deleteStreamCommand(requireStream(replica.machine, stream.name)),
    );
    expectResult(await this.#propose(replica, command), 'stream-deleted');
  }

  async getStream(stream: StreamPlan): Promise<SeenStream | undefined> {
    const replica = this.#replicaOf(stream);
    await replica.awaitLinearizable();
    return replica.machine.streamByName(stream.name);
  }

  async getProducer(stream: StreamPlan, producerId: string): Promise<SeenProducer> {
    const replica = this.#replicaOf(stream);
    await replica.awaitLinearizable();
    const producer = getProducer(replica.reader, requireStream(replica.machine, stream.name), producerId);
    return producer ?? { epoch: 0, nextRecordNumber: 0 };
  }

  replaceFencingToken(stream: StreamPlan, expectedFencingToken: string, fencingToken: string): Promise<void> {
    return this.#update(stream, { expectedFencingToken, fencingToken });
  }

  setLocalLimits(stream: StreamPlan, localLimits: LocalLimits): Promise<void> {
    return this.#update(stream, localLimits);
  }

  async #update(stream: StreamPlan, changes: Parameters<typeof updateStreamCommand>[1]): Promise<void> {
    const replica = this.#replicaOf(stream);
    const command = await fromNewestState(replica, () =>
      updateStreamCommand(requireStream(replica.machine, stream.name), changes, limits),
    );
    expectResult(await this.#propose(replica, command), 'stream-updated');
  }

  async resetTime(stream: StreamPlan): Promise<StreamView> {
    const replica = this.#replicaOf(stream);
    const command = await fromNewestState(replica, () =>
      resetTimeCommand(requireStream(replica.machine, stream.name).id, 0),
    );
    return expectResult(await this.#propose(replica, command), 'stream-updated').stream;
  }

  async readPage(stream: StreamPlan, request: PageRequest): Promise<SeenPage> {
    const replica = this.#replicaOf(stream);
    await replica.awaitLinearizable();
    return this.#read(replica, stream, request, false);
  }

  async readPageAtLeast(stream: StreamPlan, request: PageRequest, minLsn: number): Promise<SeenPage> {
    const replica = this.#replicaOf(stream);
    await replica.awaitApplied(asLsn(minLsn));
    return this.#read(replica, stream, request, true);
  }

  get #compressor(): SimulatedCompressor {
    return new SimulatedCompressor(this.#node.clock);
  }

  #replicaOf({ partition }: StreamPlan): Replica {
    return this.#manager.replicaOf(asPartitionId(partition));
  }

  async #read(replica: Replica, stream: StreamPlan, request: PageRequest, mayLag: boolean): Promise<SeenPage> {
    const appliedLsn = replica.lsns.applied;
    const pages = new PageReader({ machine: replica.machine, compressor: this.#compressor, crc32 });
    const page = await pages.readPage(historyReader(replica), stream.name, { ...request, mayLag });
    const { end, nextPageToken } = page;
    return { stream: page.stream, end, nextPageToken, records: recordsOf(page.slices), last: lastOf(page), appliedLsn };
  }

  async #propose(replica: Replica, command: StreamsCommand): Promise<StreamsResult> {
    const bytes = encodeCommand(command, { timeMs: this.#node.clock.wallMs(), featureLevel: supportedFeatureLevel });
    this.#onProposed(AppliedCommands.keyOf(bytes));
    return (await replica.propose(bytes)).result;
  }
}

function lastOf({ slices }: Page): SeenPage['last'] {
  const last = slices.at(-1);
  return last && { lsn: last.lsn, endSeq: last.firstSeq + last.windowOffset + last.windowCount };
}
