/** What it costs one thread to turn Kafka's batches into ours and back, and how much of that is zstd. */
import { compressZstd, decompressZstd, decompressZstdInto } from '../../src/lib/zstd/sync.js';
import { fromKafka } from '../../src/services/protocols/kafka/records/from-kafka.js';
import { toKafka } from '../../src/services/protocols/kafka/records/to-kafka.js';
import { defaultStreamsLimits } from '../../src/core/streams/index.js';
import { encodeBatch, recordOf } from '../../test/services/protocols/kafka/support/batches.js';
import type { KafkaRecord } from '../../test/services/protocols/kafka/support/batches.js';

const recordBytes = 1024;
const sampleBytes = 8 * 2 ** 20;
const cpuSecondsMin = 1;

export function measureTranscoding(text: Buffer, batchBytes: number): void {
  const perBatch = Math.ceil(batchBytes / recordBytes);
  const batchCount = Math.ceil(Math.min(sampleBytes, text.length / 2) / batchBytes);
  // Spread over the whole text, whose parts compress differently.
  const step = Math.floor((text.length - perBatch * recordBytes) / batchCount);
  const batches = Array.from({ length: batchCount }, (_, batch): KafkaRecord[] =>
    Array.from({ length: perBatch }, (_, index) => {
      const at = batch * step + index * recordBytes;
      return recordOf('', { value: text.subarray(at, at + recordBytes), key: Buffer.from(`host-${index}`) });
    }),
  );
  const textBytes = batchCount * perBatch * recordBytes;
  const report = <Item>(name: string, items: readonly Item[], work: (item: Item) => unknown): void => {
    items.forEach(work);
    const before = process.cpuUsage();
    let [bytes, seconds] = [0, 0];
    while (seconds < cpuSecondsMin) {
      items.forEach(work);
      const { user, system } = process.cpuUsage(before);
      [bytes, seconds] = [bytes + textBytes, (user + system) / 1e6];
    }
    console.log(`${name.padEnd(28)} ${(bytes / 1e6 / seconds).toFixed(0)} MB a CPU second`);
  };
  const store = (batch: Buffer): ReturnType<typeof fromKafka> =>
    fromKafka(batch, defaultStreamsLimits, { allowsZstd: true });

  for (const compression of ['none', 'lz4', 'xerial', 'zstd', 'gzip'] as const) {
    const sent = batches.map((records) => encodeBatch(records, { compression }));
    report(`produce, ${compression === 'xerial' ? 'snappy' : compression}`, sent, store);
  }
  const stored = batches.map((records) => store(encodeBatch(records)));
  const recordSets = stored.map(({ compressed }) => decompressZstd(compressed, Infinity) as Uint8Array);
  report('  our compression alone', recordSets, compressZstd);
  report('fetch', stored, ({ codec, recordCount, uncompressedBytes, compressed }) => {
    const batch = { codec, recordCount, uncompressedBytes, appendTimeMs: 0, skip: 0, end: compressed.length };
    const partition = {
      offset: 0,
      leaderEpoch: 1,
      bytesMax: Infinity,
      batches: [batch],
      payloads: new Uint8Array(compressed),
    };
    return toKafka({ partitions: [partition], bytesMax: Infinity, firstBatchBytesMax: Infinity });
  });
  const room = Buffer.alloc(2 * perBatch * recordBytes);
  report('  our decompression alone', stored, (batch) =>
    decompressZstdInto(batch.compressed, room.subarray(0, batch.uncompressedBytes)),
  );
  const storedBytes = stored.reduce((sum, { compressed }) => sum + compressed.length, 0);
  console.log(`stored: ${((100 * storedBytes) / textBytes).toFixed(1)} % of the text`);
}
