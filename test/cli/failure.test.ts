import { setTimeout } from 'node:timers/promises';
import { describe, expect, test } from 'vitest';
import { LogboomError } from '../../src/lib/base/errors.js';
import { parseTokensFile } from '../../src/server/auth/tokens-file.js';
import { fencingMismatch } from '../../src/core/streams/commands/apply-context.js';
import { describeFailure } from '../../src/cli/common/failure.js';

describe('a hint fits what happened', () => {
  const hintOf = (error: LogboomError): string | undefined => describeFailure(error).hint;

  test('of fencing tokens: a stream that has none, and one that has another', () => {
    const mismatch = (fencingToken: string): LogboomError => {
      const { reason, facts } = fencingMismatch({ name: 's', fencingToken } as Parameters<typeof fencingMismatch>[0]);
      return new LogboomError(reason, 'any words', { facts });
    };
    expect(hintOf(mismatch(''))).toMatch(/^Leave the token out/);
    expect(hintOf(mismatch('other'))).toMatch(/--fencing-token to append, --expected-fencing-token to update/);
  });

  test('of damage: in a file that a node does not start on, and in values of one that runs', () => {
    const facts = { file: '/data/node.json' };
    expect(hintOf(new LogboomError('DATA_CORRUPT', 'it is damaged', { facts }))).toMatch(/recovery\.md/);
    expect(hintOf(new LogboomError('DATA_CORRUPT', 'a value is damaged'))).toMatch(/partition verify/);
  });

  test('of a full disk: under a node that does not start, and under one that runs', () => {
    expect(hintOf(new LogboomError('DISK_FULL', 'full', { facts: { directory: '/data' } }))).toMatch(
      /run the command again/,
    );
    expect(hintOf(new LogboomError('DISK_FULL', 'full'))).toMatch(/resume automatically/);
  });

  test('of a repository that a node could not open: waiting does not create a bucket', () => {
    expect(hintOf(new LogboomError('REPOSITORY_UNAVAILABLE', 'no such bucket'))).toMatch(/^Fix the cause/);
  });

  test('of a tokens file: no setting of a server', () => {
    const hint = (): string | undefined => {
      try {
        return void parseTokensFile('t.yaml', 'version: 1\ntokens:\n  - sha256: ab\n');
      } catch (error) {
        return describeFailure(error).hint;
      }
    };
    expect(hint()).toMatch(/security\.md/);
  });
});

test('a wait that a signal has ended names the signal', async () => {
  const error: unknown = await setTimeout(1000, undefined, { signal: AbortSignal.abort(new Error('SIGTERM')) }).catch(
    (error: unknown) => error,
  );
  expect(describeFailure(error)).toMatchObject({ reason: 'ABORT_ERR', message: 'stopped waiting: SIGTERM' });
});
