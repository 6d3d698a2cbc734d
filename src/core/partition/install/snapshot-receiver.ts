/** Fetches a snapshot of another replica's state. The other side is snapshot-sender.ts. */
import { isLogboomError, LogboomError, type Reason } from '../../../lib/base/errors.js';
import type { Lsn, PartitionId, ReplicaId } from '../../../lib/base/ids.js';
import { sleep } from '../../../lib/base/ports/clock.js';
import type { Environment } from '../../../lib/base/ports/environment.js';
import {
  manifestSha256,
  parseManifest,
  type ChunkSource,
  type Manifest,
  type ManifestChunk,
  type SnapshotProgress,
  type SnapshotSizes,
} from '../../snapshot/index.js';
import {
  decodeOpenResponse,
  encodePeerRequest,
  manifestPartBytes,
  type OpenResponse,
  type PeerRequest,
} from './peer-messages.js';
import type { ReplicaTransport } from '../common/types.js';

export interface SnapshotReceiverParts {
  readonly partitionId: PartitionId;
  readonly clusterId: string;
  readonly environment: Pick<Environment, 'clock' | 'compressor' | 'sha256'>;
  readonly ask: ReplicaTransport['ask'];
  readonly sizes: SnapshotSizes;
}

/** Poll interval while the sender prepares its offer, for which it reads its whole state. */
const pollMs = 500;
/** Timeout of one request. A chunk is at most some tens of MiB. */
const requestTimeoutMs = 60_000;
const openResponseBytesMax = 1024;
/** A broken connection usually recovers quickly. If not, the attempt fails, and the next one resumes the import. */
const tries = 4;
const retryMs = 250;
const manifestBytesMax = 256 << 20;
/** Keepalive interval. The sender releases an offer after minutes without a request (`offerIdleMs`). */
const keepAliveEveryMs = 30_000;

const transientReasons: readonly Reason[] = ['NODE_UNREACHABLE', 'LINK_CORRUPT', 'DEADLINE_EXCEEDED', 'QUEUE_FULL'];

export class SnapshotReceiver implements ChunkSource {
  readonly clusterId: string;
  readonly partitionId: PartitionId;
  readonly tools: ChunkSource['tools'];
  readonly manifest: Manifest;
  readonly replica: ReplicaId;
  readonly #parts: SnapshotReceiverParts;
  readonly #id: string;
  readonly #manifestBytes: number;

  private constructor(
    parts: SnapshotReceiverParts,
    replica: ReplicaId,
    { id, manifest, manifestBytes }: { id: string; manifest: Manifest; manifestBytes: number },
  ) {
    const { environment, sizes } = parts;
    this.clusterId = parts.clusterId;
    this.partitionId = parts.partitionId;
    const { clock, compressor, sha256 } = environment;
    this.tools = { clock, compressor, sha256, sizes };
    this.manifest = manifest;
    this.replica = replica;
    this.#parts = parts;
    this.#id = id;
    this.#manifestBytes = manifestBytes;
  }

  /**
   * Resolves when the replica has an offer of `minLsn` or above.
   *
   * @throws LogboomError the sender's error (NOT_LEADER, SNAPSHOT_NOT_CONFIRMED, DATA_CORRUPT, ...); NODE_UNREACHABLE,
   * DEADLINE_EXCEEDED; SNAPSHOT_CORRUPT if the offer does not match the request
   */
  static async open(
    parts: SnapshotReceiverParts,
    replica: ReplicaId,
    minLsn: Lsn,
    {
      signal,
      onPreparing,
    }: { readonly signal: AbortSignal; readonly onPreparing: (lsn: Lsn, progress: SnapshotProgress) => void },
  ): Promise<SnapshotReceiver> {
    const { partitionId, clusterId, environment } = parts;
    const ask = (request: PeerRequest, bytesMax: number): Promise<Uint8Array> =>
      askWithRetries(parts, replica, request, { signal, bytesMax });
    for (;;) {
      const response: OpenResponse = decodeOpenResponse(await ask({ type: 'open', minLsn }, openResponseBytesMax));
      if (response.type === 'preparing') {
        const { lsn, bytesDone, bytesTotal } = response;
        onPreparing(lsn, { bytesDone, bytesTotal });
        await sleep(environment.clock, pollMs, signal);
        signal.throwIfAborted();
        continue;
      }
      const { id, manifestBytes } = response;
      const object = `the manifest that replica ${replica} of partition ${partitionId} sends`;
      if (manifestBytes > manifestBytesMax)
        throw notAsked(object, `has ${manifestBytes} bytes, more than ${manifestBytesMax}`);
      const bytes = new Uint8Array(manifestBytes);
      for (let offset = 0; offset < manifestBytes;) {
        const part = await ask({ type: 'manifest', id, offset }, manifestPartBytes);
        if (part.length === 0 || part.length > manifestBytes - offset)
          throw notAsked(object, `is cut short at ${offset}`);
        bytes.set(part, offset);
        offset += part.length;
      }
      const manifest = parseManifest(object, bytes);
      if (manifest.clusterId !== clusterId || manifest.partitionId !== partitionId) {
        throw notAsked(object, `belongs to partition ${manifest.partitionId} of cluster ${manifest.clusterId}`);
      }
      if (manifest.lsn < minLsn) throw notAsked(object, `is of LSN ${manifest.lsn}, below LSN ${minLsn}`);
      if (manifestSha256(manifest) !== id) throw notAsked(object, `is not the one that it offered as ${id}`);
      return new SnapshotReceiver(parts, replica, { id, manifest, manifestBytes });
    }
  }

  objectOf({ name }: ManifestChunk): string {
    return `chunk ${name} that replica ${this.replica} of partition ${this.partitionId} sends`;
  }

  getStored({ name, storedBytes }: ManifestChunk, signal: AbortSignal): Promise<Uint8Array> {
    return askWithRetries(
      this.#parts,
      this.replica,
      { type: 'chunk', id: this.#id, name },
      { signal, bytesMax: storedBytes },
    );
  }

  /** Sends keepalives for the offer until `signal` aborts. @throws LogboomError as `getStored` does */
  async keepAlive(signal: AbortSignal): Promise<void> {
    // A read at the end of the manifest returns no bytes.
    const request = { type: 'manifest', id: this.#id, offset: this.#manifestBytes } as const;
    for (;;) {
      await sleep(this.#parts.environment.clock, keepAliveEveryMs, signal);
      if (signal.aborted) return;
      await askWithRetries(this.#parts, this.replica, request, { signal, bytesMax: 0 });
    }
  }

  /** Tells the sender that it may release the snapshot. */
  async close(): Promise<void> {
    const { ask, partitionId } = this.#parts;
    const signal = new AbortController().signal;
    const request = encodePeerRequest({ type: 'close', id: this.#id });
    // If this request is lost, the sender releases the snapshot after its idle timeout.
    await ask(partitionId, this.replica, request, { signal, timeoutMs: 1000, answerBytesMax: 0 }).catch(() => {});
  }
}

async function askWithRetries(
  { ask, partitionId, environment }: SnapshotReceiverParts,
  replica: ReplicaId,
  request: PeerRequest,
  { signal, bytesMax }: { readonly signal: AbortSignal; readonly bytesMax: number },
): Promise<Uint8Array> {
  const bytes = encodePeerRequest(request);
  for (let attempt = 1; ; attempt += 1) {
    signal.throwIfAborted();
    try {
      return await ask(partitionId, replica, bytes, { signal, timeoutMs: requestTimeoutMs, answerBytesMax: bytesMax });
    } catch (error) {
      signal.throwIfAborted();
      if (attempt === tries || !isLogboomError(error) || !transientReasons.includes(error.reason)) throw error;
      await sleep(environment.clock, retryMs * attempt, signal);
    }
  }
}

function notAsked(object: string, problem: string): LogboomError {
  return new LogboomError('SNAPSHOT_CORRUPT', `${object} ${problem}`, { facts: { object } });
}
