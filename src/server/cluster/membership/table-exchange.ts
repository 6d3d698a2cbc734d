/**
 * Fetches the cluster metadata from other nodes when this node's own replica cannot supply the newest version: there is
 * no replica, it has stopped, or the group has moved to nodes that this one does not know. Each known node responds
 * with the version that it has. Every version was committed, so a response is wrong only if the metadata has lost entries.
 */
import { isLogboomError, type LogboomError } from '../../../lib/base/errors.js';
import { PeriodicTask } from '../../../lib/async/periodic-task.js';
import { decodePartitionTable, encodePartitionTable, type ClusterState } from '../../../core/metadata/index.js';
import type { Environment } from '../../../lib/base/ports/environment.js';
import type { CallMethod } from '../../../core/transport/index.js';
import type { ClusterView } from '../common/cluster-view.js';

export const tableMethod = 'cluster-table';

const checkEveryMs = 1000;
/** Ask occasionally even if the view is not stale, because a node may never see the entry that removed it. */
const checksPerAsk = 5;
const versionBytes = 8;

/** Responds with this node's table if it is newer than the caller's, otherwise with nothing. */
export function tableHandler(view: Pick<ClusterView, 'state'>): CallMethod {
  return {
    kind: 'unary',
    access: 'members',
    requestBytesMax: versionBytes,
    handle: async (request) => {
      const table = view.state;
      const known = request.length === versionBytes ? Number(viewOf(request).getBigUint64(0)) : 0;
      return table === undefined || table.tableVersion <= known ? new Uint8Array(0) : encodePartitionTable(table);
    },
  };
}

export interface TableExchangeParts {
  readonly environment: Pick<Environment, 'clock' | 'logger' | 'random'>;
  readonly view: Pick<ClusterView, 'isStale'>;
  /** Only a table with a higher version is fetched. */
  readonly knownVersion: () => number;
  /** The peer addresses of other nodes, as `HOST:PORT`. They may be outdated. */
  readonly addresses: () => readonly string[];
  readonly ask: (address: string, request: Uint8Array) => Promise<Uint8Array>;
  readonly onTable: (state: ClusterState) => Promise<void> | void;
  /** This is called when a peer reports that this node was removed. */
  readonly onRemoved: (error: LogboomError) => void;
}

export class TableExchange {
  readonly #parts: TableExchangeParts;
  readonly #rounds: PeriodicTask;
  #checks = 0;
  #wasAnswered = false;

  constructor(parts: TableExchangeParts) {
    this.#parts = parts;
    this.#rounds = new PeriodicTask(parts.environment.clock, checkEveryMs, (signal) => this.#check(signal));
  }

  /** Whether any node has responded since the start. */
  get wasAnswered(): boolean {
    return this.#wasAnswered;
  }

  run(): void {
    this.#rounds.run();
  }

  stop(): Promise<void> {
    return this.#rounds.stop();
  }

  async #check(signal: AbortSignal): Promise<void> {
    const { environment, view, addresses } = this.#parts;
    const known = addresses();
    this.#checks += 1;
    if (view.isStale) {
      await Promise.all(known.map((address) => this.#askAt(address, signal)));
    } else if (this.#checks % checksPerAsk === 0 && known.length > 0) {
      await this.#askAt(known[environment.random.nextUint32() % known.length] as string, signal);
    }
  }

  async #askAt(address: string, signal: AbortSignal): Promise<void> {
    const { ask, knownVersion, onTable, onRemoved, environment } = this.#parts;
    const request = new Uint8Array(versionBytes);
    viewOf(request).setBigUint64(0, BigInt(knownVersion()));
    try {
      const response = await ask(address, request);
      if (response.length > 0 && !signal.aborted) await onTable(decodePartitionTable(response));
      this.#wasAnswered = true;
    } catch (error) {
      if (!isLogboomError(error)) throw error;
      if (error.reason === 'NODE_REMOVED') onRemoved(error);
      else environment.logger.debug('cluster metadata request failed', { address, error });
    }
  }
}

const viewOf = (bytes: Uint8Array): DataView => new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
