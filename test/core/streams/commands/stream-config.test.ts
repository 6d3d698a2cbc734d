import { expect, test } from 'vitest';
import type { ConfigChange, StreamsCommand } from '../../../../src/core/streams/commands/commands.js';
import { encodeOptionalConfig } from '../../../../src/core/streams/commands/stream-config.js';

test.each<[Partial<ConfigChange>, unknown[]]>([
  [{}, []],
  [{ indexDisabled: false }, [false]],
  [{ time: '' }, [null, '', null]],
  [{ timeZone: 'UTC' }, [null, null, 'UTC']],
  [{ localAgeMs: 0 }, [null, null, null, 0, null]],
  [{ indexDisabled: true, localBytes: 5 }, [true, null, null, null, 5]],
  [{ rateLimit: 0 }, [null, null, null, null, null, 0, null]],
  [{ rateLimit: 9, rateShares: 2 }, [null, null, null, null, null, 9, 2]],
  [{ rateShares: 2 }, []],
  [{ indexDisabled: true, rateShares: 2 }, [true]],
])('an update of %j ends with the fields %j', (change, fields) => {
  const command = { type: 'update-stream', ...change } as StreamsCommand;
  expect(encodeOptionalConfig(command, 3)).toEqual(fields);
  if (fields.length === 0) expect(encodeOptionalConfig(command, 1)).toEqual([]);
  else expect(() => encodeOptionalConfig(command, 1)).toThrow('feature level');
});

test('the uid of a topic and its asked shards come last, and need feature level 6', () => {
  const unset = [...Array<null>(7).fill(null), false, null, null, null];
  const creation = { type: 'create-stream', config: {}, hasUid: true } as StreamsCommand;
  const update = { type: 'update-shard', askedShards: 4 } as StreamsCommand;
  expect(encodeOptionalConfig(creation, 6)).toEqual([...unset, true]);
  expect(encodeOptionalConfig(update, 6)).toEqual([...unset, 4]);
  for (const command of [creation, update]) expect(() => encodeOptionalConfig(command, 5)).toThrow('feature level 6');
});
