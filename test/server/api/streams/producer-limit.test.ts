/** Which producers count against the limit of a stream without retention. */
import { expect, test } from 'vitest';
import { AppendAdmission } from '../../../../src/server/api/common/admission.js';
import type { Router } from '../../../../src/server/api/common/routing.js';
import { AppendHandler } from '../../../../src/server/api/streams/appends.js';
import type { Environment } from '../../../../src/lib/base/ports/environment.js';
import { noMetrics } from '../../../../src/lib/base/ports/metrics.js';
import { defaultStreamsLimits } from '../../../../src/core/streams/index.js';
import { TestPartition } from '../../../core/streams/support/partition.js';
import { crc, testCompressor, textRecord } from '../../../core/streams/support/records.js';
import { ManualClock } from '../../../support/manual-clock.js';
import { streamCodecs } from '../../../support/proto-codecs.js';

const producerIdleMs = 60_000;

function streamWithLimit(producersPerStreamMax: number) {
  const clock = new ManualClock();
  const partition = new TestPartition();
  partition.create('s');
  const replica = {
    machine: partition.machine,
    reader: partition.store,
    linkRoom: () => Infinity,
    propose: async (command: Uint8Array) => ({ result: partition.applyEntries([command])[0] }),
  };
  const appender = new AppendHandler({
    featureLevel: () => 1,
    environment: { clock, crc32: crc, compressor: testCompressor, metrics: noMetrics } as unknown as Environment,
    router: { replicaOfStream: () => replica } as unknown as Router,
    admission: new AppendAdmission({ inFlightBytesMax: 1 << 20, inFlightItemsMax: 10 }),
    limits: { ...defaultStreamsLimits, producersPerStreamMax, producerIdleMs },
  });
  const append = (id: string) => {
    const batch = { records: { records: [textRecord(id)] } };
    const request = streamCodecs('Append').encodeRequest({ stream: 's', batch, producer: { id, epoch: 1 } });
    return appender.append(request, new AbortController().signal);
  };
  return { clock, append };
}

// 600 are more than one scan of the index takes.
test.each([1, 3, 600])('idle producers make room for %i more each time, and none is forgotten', async (limit) => {
  const { clock, append } = streamWithLimit(limit);
  for (let round = 0; round < 3; round++) {
    for (let run = 0; run < limit; run++) await append(`${round}-${run}`);
    await clock.advance(producerIdleMs / 2);
    await expect(append('one too many')).rejects.toMatchObject({ reason: 'PRODUCER_LIMIT_REACHED' });
    await clock.advance(producerIdleMs / 2);
  }
  expect(await append('0-0')).toMatchObject({ firstSeq: 0, repeated: true });
});
