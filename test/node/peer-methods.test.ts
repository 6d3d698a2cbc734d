import { expect, test, vi } from 'vitest';
import { Links, type LinkHost } from '../../src/core/transport/index.js';
import { startSecuredNode } from '../support/secured-node.js';

test('a node tells its peers that it is starting until it has all its methods', async () => {
  const wasStarting = new Map<string, unknown>();
  let host: LinkHost | undefined;
  await startSecuredNode({ ops: { token: 'ops', cluster: ['read'] } }, ['--kafka-enabled', '--kafka-port=0'], {
    makeLinks(environment, configuration) {
      host = configuration.host;
      const links = new Links(environment, configuration);
      vi.spyOn(links, 'handle').mockImplementation((name) => void wasStarting.set(name, host?.isStarting));
      return links;
    },
  });
  expect(wasStarting.has('erasure-purge')).toBe(true);
  expect(new Set(wasStarting.values())).toEqual(new Set([true]));
  expect(host?.isStarting).toBe(false);
});
