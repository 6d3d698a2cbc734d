/** The codec of sealed segments on the caller's thread and over ports, for the simulator and for tests. It keeps nothing between calls. */
import { asBuffer } from '../../src/lib/base/byte-buffer.js';
import { CompressionError, type Codec, type Compressor } from '../../src/lib/base/ports/compressor.js';
import { LogboomError } from '../../src/lib/base/errors.js';
import { isDiskError, type Disk } from '../../src/lib/base/ports/disk.js';
import {
  pathOfSource,
  type SegmentCodec,
  type SegmentDraft,
  type SegmentLayout,
  type SegmentSource,
} from '../../src/lib/base/ports/segment-codec.js';
import type { StoredBatch } from '../../src/services/query/segment/batch-facts.js';
import { derivedVersion } from '../../src/services/query/segment/directory.js';
import { overviewOf } from '../../src/services/query/segment/overview.js';
import { bytesInMemory, PartFile } from '../../src/services/query/segment/part-file.js';
import { unreadable } from '../../src/services/query/segment/part.js';
import { buildSealed, damagedBatch, type SealedBatch } from '../../src/services/query/sealed/build.js';
import { FetchedBytes } from '../../src/services/query/segment/fetched-bytes.js';
import { PlainDecoder } from '../../src/services/query/sealed/plain-file.js';
import { openSealed, recordSetsOf, spansOf, batchTableOf } from '../../src/services/query/sealed/sealed-file.js';

interface Parts {
  readonly disk: Pick<Disk, 'readFile'>;
  /** For the payloads of batches. The parts of a file are in zstd whatever it is. */
  readonly compressor: Compressor;
}

export function inProcessSegmentCodec({ disk, compressor }: Parts): SegmentCodec {
  const open = async (source: SegmentSource, signal: AbortSignal | undefined): Promise<PartFile> => {
    if (typeof source !== 'string') return new PartFile(new FetchedBytes(source));
    const bytes = await disk.readFile(source).catch((error: unknown) => {
      if (!isDiskError(error)) throw error;
      if (error.code === 'ENOENT' || error.code === 'EIO') throw unreadable(error.message);
      throw new LogboomError(
        'SEGMENT_UNAVAILABLE',
        `The sealed segment ${source} cannot be read now: ${error.message}.`,
      );
    });
    signal?.throwIfAborted();
    return new PartFile(bytesInMemory(bytes));
  };
  return {
    searchVersion: derivedVersion,
    draft: (layout) => draftOf(layout, compressor),
    table: async (source, signal) => batchTableOf(await open(source, signal), pathOfSource(source)),
    producerSpans: async (source, signal) => spansOf(await open(source, signal), pathOfSource(source)),
    overview: async (path, signal) => overviewOf(await open(path, signal)),
    async payloads(source, { indexes }, signal) {
      const file = await open(source, signal);
      const { table, decoder } = openSealed(file, pathOfSource(source));
      if (decoder instanceof PlainDecoder) return decoder.payloads(file, indexes);
      const contents = recordSetsOf(file, { table, decoder }, indexes);
      return Promise.all(
        indexes.map((index, at) => compressor.compress(table.codecs[index] as Codec, contents[at] as Buffer)),
      );
    },
  };
}

function draftOf(layout: SegmentLayout, compressor: Compressor): SegmentDraft {
  const stored: StoredBatch[] = [];
  const withContent = async ({ facts, payload }: StoredBatch): Promise<SealedBatch> => {
    try {
      const content = await compressor.decompress(facts.codec, payload, facts.uncompressedBytes);
      return { facts, payload, content: asBuffer(content) };
    } catch (error) {
      throw error instanceof CompressionError ? damagedBatch(facts, error.message) : error;
    }
  };
  return {
    add(batches) {
      for (const { header, payload } of batches) stored.push({ facts: header, payload: Buffer.from(payload) });
    },
    async finish(id, signal) {
      const batches = await Promise.all(stored.map(withContent));
      signal.throwIfAborted();
      return buildSealed(batches, layout, id);
    },
  };
}
