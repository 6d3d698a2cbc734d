/** The codec of sealed segments for a node. Worker threads do all its work. */
import { isLogboomError } from '../../../lib/base/errors.js';
import {
  RangesNeeded,
  SegmentUnreadable,
  type BuiltSegment,
  type SegmentCodec,
  type SegmentDraft,
  type SegmentLayout,
} from '../../../lib/base/ports/segment-codec.js';
import { cacheWithinLimit } from '../../../lib/platform/container.js';
import { freeBytes, returnedSizeOf } from '../../../lib/platform/free-bytes.js';
import type { TaskName, Workers } from '../../../lib/platform/worker-pool.js';
import { packStored } from '../segment/batch-facts.js';
import { derivedVersion } from '../segment/directory.js';
import type { buildSealedTask } from './build-task.js';
import { PayloadPrefetcher } from './payload-prefetcher.js';
import type * as reads from './read-tasks.js';

const buildTask: TaskName<typeof buildSealedTask> = { name: 'build-sealed' };
const tableTask: TaskName<typeof reads.tableTask> = { name: 'read-table' };
const spansTask: TaskName<typeof reads.spansTask> = { name: 'read-spans' };
const overviewTask: TaskName<typeof reads.overviewTask> = { name: 'read-overview' };
const payloadsTask: TaskName<typeof reads.payloadsTask> = { name: 'read-payloads' };

interface CodecWorkers {
  /** The pool of src/node/index-worker.ts. */
  readonly builders: Workers;
  /** The pool of src/node/sealed-worker.ts. The pools are separate, so that no read waits for a build. */
  readonly readers: Workers;
}

export function workerSegmentCodec({ builders, readers }: CodecWorkers): SegmentCodec {
  const prefetcher = new PayloadPrefetcher(
    async (source, wanted, signal) => valueOf(await readers.run(payloadsTask, { source, wanted }, [], signal)),
    { bytes: cacheWithinLimit(64 * 2 ** 20), readers: 256, idleMs: 5000, nextFileBytes: 2 ** 20 },
  );
  return {
    searchVersion: derivedVersion,
    draft: (layout) => draftOf(layout, builders),
    table: async (source, signal) => valueOf(await readers.run(tableTask, source, [], signal)),
    producerSpans: async (source, signal) => valueOf(await readers.run(spansTask, source, [], signal)),
    overview: async (path, signal) => valueOf(await readers.run(overviewTask, path, [], signal)),
    payloads: (source, wanted, signal) => prefetcher.payloads(source, wanted, signal),
  };
}

function valueOf<Value>(read: reads.SealedReadOutput<Value>): Value {
  if ('value' in read) return read.value;
  throw read.type === 'missing' ? new RangesNeeded(read.missing) : new SegmentUnreadable(read.problem);
}

function draftOf(layout: SegmentLayout, builders: Workers): SegmentDraft {
  const loads: Uint8Array[] = [];
  const build = (id: number, blockBytes: number | undefined, signal: AbortSignal): Promise<BuiltSegment> => {
    // A second attempt needs the loads, so the thread gets a copy. A message would make two, which the allocator keeps.
    const copy = Buffer.allocUnsafeSlow(returnedSizeOf(loads.reduce((sum, { length }) => sum + length, 0)));
    let end = 0;
    const copies = loads.map((load) => (copy.set(load, end), copy.subarray(end, (end += load.length))));
    return builders.run(buildTask, { id, layout: { ...layout, blockBytes }, loads: copies }, [copy.buffer], signal);
  };
  return {
    add: (batches) => void loads.push(packStored(batches.map(({ header, payload }) => ({ facts: header, payload })))),
    async finish(id, signal) {
      try {
        return await build(id, layout.blockBytes, signal);
      } catch (error) {
        // Content on which the parsers fail would otherwise keep its stream from being sealed for ever.
        const hasFailed = isLogboomError(error, 'WORKER_FAILED') || isLogboomError(error, 'DEADLINE_EXCEEDED');
        if (!hasFailed || layout.blockBytes === undefined) throw error;
        return await build(id, undefined, signal);
      } finally {
        for (const load of loads.splice(0)) freeBytes(load);
      }
    },
  };
}
