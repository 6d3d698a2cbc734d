import { expect, test } from 'vitest';
import { LogboomError } from '../../../src/lib/base/errors.js';
import type { Environment } from '../../../src/lib/base/ports/environment.js';
import { noLogger } from '../../../src/lib/base/ports/logger.js';
import { noMetrics } from '../../../src/lib/base/ports/metrics.js';
import { WatchedFiles } from '../../../src/server/auth/watched-files.js';

test('a certificate that is not valid yet when it is found comes into force when it is', async () => {
  let content = 'old';
  let isValidYet = false;
  const told: string[] = [];
  const environment = {
    disk: { readFile: async () => Buffer.from(content) },
    logger: { ...noLogger, error: (message: string) => void told.push(message) },
    metrics: noMetrics,
  } as unknown as Environment;
  const files = new WatchedFiles(environment, {
    what: 'tls',
    files: [{ setting: 'tls.certificateFile', path: '/a.pem' }],
    parse: ([bytes]) => {
      const text = String(bytes);
      if (text === 'new' && !isValidYet) throw new LogboomError('CONFIGURATION_INVALID', 'is not valid yet');
      return text;
    },
  });
  expect(await files.load()).toBe('old');
  content = 'new';
  for (let look = 0; look < 4; look++) expect(await files.reload()).toBeUndefined();
  expect(told).toHaveLength(1);
  isValidYet = true;
  expect(await files.reload()).toBe('new');
  expect(await files.reload()).toBeUndefined();
});
