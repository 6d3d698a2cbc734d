import { expect, onTestFinished, test } from 'vitest';
import { noLogger } from '../../../../src/lib/base/ports/logger.js';
import { nodeEnvironmentParts } from '../../../../src/lib/platform/node-environment.js';
import { MarkExchange } from '../../../../src/server/cluster/rollback/mark-exchange.js';
import { MarksFile } from '../../../../src/server/cluster/rollback/marks-file.js';
import { ManualClock } from '../../../support/manual-clock.js';
import { temporaryDirectory } from '../../../support/temporary-directory.js';

/** Two nodes whose clock stands still, so that no round comes unless the test asks for it. */
async function twoNodes() {
  const environment = { ...nodeEnvironmentParts, clock: new ManualClock(), logger: noLogger };
  const handlers = new Map<unknown, { handle(request: unknown, context: unknown): Promise<Uint8Array> }>();
  const start = async (nodeId: number, peer: number) => {
    const file = new MarksFile(environment, await temporaryDirectory());
    const stopping = new AbortController();
    const links = {
      peers: [peer],
      hellos: new Map([[peer, { incarnation: 'a' }]]),
      handle: (_, method: never) => handlers.set(nodeId, method),
      call: async (to, _, request) => {
        await Promise.resolve();
        return handlers.get(to)!.handle(request, { hello: { nodeId, incarnation: 'a' } });
      },
    };
    const exchange = new MarkExchange({
      environment,
      file,
      links,
      view: {},
      onAnswer: () => {},
      signal: stopping.signal,
    });
    const stop = () => {
      stopping.abort();
      return exchange.stop();
    };
    onTestFinished(stop);
    return { exchange, stop, countsOfPeer: () => file.content.peers[peer]?.mark.runs.map(({ count }) => count) };
  };
  return { clock: environment.clock, first: await start(1, 2), second: await start(2, 1) };
}

test('a node tells its first mark at once, also just after it has stored one of a peer', async () => {
  const { first, second } = await twoNodes();
  first.exchange.onTakingPart();
  await expect.poll(second.countsOfPeer).toEqual([1]);
  second.exchange.onTakingPart();
  await expect.poll(first.countsOfPeer).toEqual([1]);
});

test('many messages make one mark a round, a lost connection begins a run, and a stop tells the last mark', async () => {
  const { clock, first, second } = await twoNodes();
  for (let message = 0; message < 100; message += 1) first.exchange.onTakingPart();
  await expect.poll(second.countsOfPeer).toEqual([1]);
  await clock.advance(3000);
  await expect.poll(second.countsOfPeer).toEqual([2]);
  first.exchange.onDisconnected(2);
  await first.exchange.askAll();
  first.exchange.onTakingPart();
  await first.stop();
  expect(second.countsOfPeer()).toEqual([2, 1]);
});
