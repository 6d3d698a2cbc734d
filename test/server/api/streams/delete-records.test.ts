import { expect, test, vi } from 'vitest';
import { methodTable } from '../../../../src/server/api/method-table.js';

test('a deletion of records is not passed on below feature level 3, where the leader might ignore it', async () => {
  const forward = vi.fn(() => Promise.resolve(Buffer.alloc(0)));
  const sendAt = (level: number, request: object): Promise<Buffer> => {
    const services = {
      featureLevel: () => level,
      forwarding: { bytes: () => forward },
      localLimits: { require: () => {} },
    };
    const send = methodTable.UpdateStream.route(services as never, 'UpdateStream', forward, request as never);
    return send(Buffer.alloc(0), {} as never);
  };
  await expect(sendAt(2, { deleteBeforeSeq: 1 })).rejects.toMatchObject({ reason: 'FEATURE_LEVEL_UNSUPPORTED' });
  expect(forward).not.toHaveBeenCalled();
  await sendAt(2, { retentionBytes: 1 });
  await sendAt(3, { deleteBeforeSeq: 1 });
  expect(forward).toHaveBeenCalledTimes(2);
});
