import { execFile } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { expect, test } from 'vitest';
import { openSession } from '../../../src/core/transport/http2/sessions.js';
import { defaultLinkOptions } from '../../../src/core/transport/common/options.js';
import type { LinkParts } from '../../../src/core/transport/common/types.js';
import { patienceMs } from '../../support/patience.js';

const program = fileURLToPath(new URL('support/destroy-in-event.ts', import.meta.url));

test('a session that ends while a frame is handled does not spin', async () => {
  // In a process of its own: one that spins can only be killed.
  const run = promisify(execFile)(process.execPath, ['--import', 'tsx', program], {
    timeout: patienceMs,
    killSignal: 'SIGKILL',
  });
  await expect(run).resolves.toMatchObject({ stderr: '' });
});

// Of names, `node.1` is none; but those would be asked of whatever serves names here, which may take minutes.
test.each(['::1', 'fe80::1%lo'])(
  'a node may have the address %s, although not every URL can have it: it threw where the members of a cluster are applied',
  async (host) => {
    const parts = { options: defaultLinkOptions, tls: undefined } as unknown as LinkParts;
    const { session, destroy } = openSession(parts, { host, port: 1 });
    const failed = new Promise((resolve) => session.once('error', resolve));
    await expect(failed).resolves.toBeInstanceOf(Error);
    destroy();
  },
);
