/** A leader that was replaced and has not heard of it: what it lacks is no reason to refuse a change for good. */
import { describe, expect, test } from 'vitest';
import { LogboomError } from '../../../../src/lib/base/errors.js';
import { noMetrics } from '../../../../src/lib/base/ports/metrics.js';
import { AppendAdmission } from '../../../../src/server/api/common/admission.js';
import { AppendHandler } from '../../../../src/server/api/streams/appends.js';
import { StreamMethods } from '../../../../src/server/api/streams/stream-service.js';
import { defaultStreamsLimits } from '../../../../src/core/streams/index.js';
import { TestPartition } from '../../../core/streams/support/partition.js';
import { crc, testCompressor, textRecord } from '../../../core/streams/support/records.js';
import { ManualClock } from '../../../support/manual-clock.js';
import { streamCodecs } from '../../../support/proto-codecs.js';
import type { Environment } from '../../../../src/lib/base/ports/environment.js';
import type { Router } from '../../../../src/server/api/common/routing.js';
import type { CallContext } from '../../../../src/server/api/common/context.js';

const clock = new ManualClock();
const environment = { clock, crc32: crc, compressor: testCompressor, metrics: noMetrics } as unknown as Environment;
const context = { signal: new AbortController().signal } as CallContext;

/** Services of a node whose replica takes itself for the leader. `confirm` is what comes of it when it asks the others. */
function servicesOf(partition: TestPartition, confirm: () => void) {
  let confirmations = 0;
  const replica = {
    get machine() {
      return partition.machine;
    },
    propose: async (command: Uint8Array) => ({ result: partition.applyEntries([command])[0] }),
    linkRoom: () => Infinity,
    awaitLinearizable: async () => {
      confirmations += 1;
      confirm();
    },
  };
  const router = { replicaOfStream: () => replica } as unknown as Router;
  const admission = new AppendAdmission({ inFlightBytesMax: 1 << 20, inFlightItemsMax: 10 });
  const shared = { environment, router, admission, featureLevel: () => 1, limits: defaultStreamsLimits };
  const appender = new AppendHandler(shared);
  const streams = new StreamMethods({
    ...shared,
    streamsMax: 10,
    bounds: undefined as never,
    confirm: undefined as never,
  });
  const batch = { records: { records: [textRecord('a line')] } };
  const bytes = streamCodecs('Append').encodeRequest({ stream: 's', batch });
  return {
    append: () => appender.append(bytes, context.signal),
    update: () => streams.updateStream({ name: 's', retentionBytes: 1_000_000 }, context),
    remove: () => streams.deleteStream({ name: 's' }, context),
    confirmations: () => confirmations,
  };
}

const replaced = (): never => {
  throw new LogboomError('NOT_LEADER', 'another replica leads');
};

describe('a stream that the replica has not heard of', () => {
  test.each(['append', 'update', 'remove'] as const)('%s: the caller is sent to the new leader', async (change) => {
    const services = servicesOf(new TestPartition(), replaced);
    await expect(services[change]()).rejects.toMatchObject({ reason: 'NOT_LEADER' });
  });

  test.each(['append', 'update', 'remove'] as const)('%s: is refused once a majority agrees', async (change) => {
    const services = servicesOf(new TestPartition(), () => {});
    await expect(services[change]()).rejects.toMatchObject({ reason: 'STREAM_NOT_FOUND' });
    expect(services.confirmations()).toBe(1);
  });

  test('an append goes on when the stream has come meanwhile', async () => {
    const partition = new TestPartition();
    const services = servicesOf(partition, () => partition.create('s'));
    await expect(services.append()).resolves.toMatchObject({ firstSeq: 0 });
  });

  test('an append to a stream that is there asks nobody', async () => {
    const partition = new TestPartition();
    partition.create('s');
    const services = servicesOf(partition, replaced);
    await services.append();
    expect(services.confirmations()).toBe(0);
  });
});
