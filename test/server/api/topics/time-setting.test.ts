import { expect, test, vi } from 'vitest';
import { checkingConfig } from '../../../../src/server/api/routes.js';

test.each([{ time: 'auto' }, { timeZone: 'UTC' }, { config: { time: 'auto' } }])(
  '%j is not passed on below feature level 3, where the leader might ignore it',
  async (request) => {
    const forward = vi.fn(() => Promise.resolve(Buffer.alloc(0)));
    const route = checkingConfig<typeof request>(() => forward);
    const sendAt = (level: number) =>
      route(
        { featureLevel: () => level, localLimits: { require: () => {} } } as never,
        'UpdateTopic',
        forward,
        request,
      )(Buffer.alloc(0), {} as never);
    await expect(sendAt(2)).rejects.toMatchObject({ reason: 'FEATURE_LEVEL_UNSUPPORTED' });
    expect(forward).not.toHaveBeenCalled();
    await sendAt(3);
    expect(forward).toHaveBeenCalledOnce();
  },
);
