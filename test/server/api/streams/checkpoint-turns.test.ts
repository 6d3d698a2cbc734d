import { expect, test } from 'vitest';
import { AppendAdmission } from '../../../../src/server/api/common/admission.js';
import type { Router } from '../../../../src/server/api/common/routing.js';
import { AppendHandler } from '../../../../src/server/api/streams/appends.js';
import type { Environment } from '../../../../src/lib/base/ports/environment.js';
import { noMetrics } from '../../../../src/lib/base/ports/metrics.js';
import { defaultStreamsLimits } from '../../../../src/core/streams/index.js';
import { TestPartition } from '../../../core/streams/support/partition.js';
import { crc } from '../../../core/streams/support/records.js';
import { ManualClock } from '../../../support/manual-clock.js';
import { streamCodecs } from '../../../support/proto-codecs.js';

test('a burst of large changes is not verified in one turn, which cost the leader its leadership', async () => {
  const clock = new ManualClock();
  const partition = new TestPartition();
  partition.create('s');
  let proposed = 0;
  const propose = async (command: Uint8Array) => {
    proposed += 1;
    return { result: partition.applyEntries([command])[0] };
  };
  const appender = new AppendHandler({
    featureLevel: () => 2,
    environment: { clock, crc32: crc, metrics: noMetrics } as unknown as Environment,
    router: {
      replicaOfStream: () => ({ machine: partition.machine, propose, linkRoom: () => Infinity }),
    } as unknown as Router,
    admission: new AppendAdmission({ inFlightBytesMax: 1 << 20, inFlightItemsMax: 10 }),
    limits: defaultStreamsLimits,
  });
  const set = [{ key: 'a', value: Buffer.alloc(40_000) }];
  const appends = [1, 2, 3, 4, 5, 6].map((version) => {
    const request = { stream: 's', producer: { id: 'p' }, checkpoint: { version, set } };
    return appender.append(streamCodecs('Append').encodeRequest(request), new AbortController().signal);
  });
  await appends[1];
  expect(proposed).toBe(2);
  await clock.advance(1);
  await appends[3];
  expect(proposed).toBe(4);
  await clock.advance(1);
  expect(await Promise.all(appends)).toMatchObject(Array(6).fill({ repeated: false }));
});
