import path from 'node:path';
import { portsPerNode } from '../system.js';
import type { System } from '../system.js';

/** Not a peer but a bound: see `server.ts`. */
export const bare: System = {
  name: 'bare',
  title: 'bare Node relay',
  isPeer: false,
  hasJit: true,
  acknowledged: 'it is durable on the first node and on one of the two others, in a file that is soon overwritten',
  syncs: true,
  batching: 'the records of a stream that wait are one batch, the batches that wait one message; four in flight',
  codecs: ['none', 'zstd'],
  recommendedCodec: 'zstd',
  needs: [],
  layOut: async ({ directory, ports }) => {
    const own = [0, 1, 2].map((node) => String(ports[node * portsPerNode]));
    return {
      endpoints: own.map((port) => `127.0.0.1:${port}`),
      nodes: [0, 1, 2].map((node) => {
        const readyPort = String(ports[node * portsPerNode + 1]);
        const server = ['--import', import.meta.resolve('tsx'), path.join(import.meta.dirname, 'server.ts')];
        const file = path.join(directory, `n${node + 1}`, 'ring');
        return {
          program: process.execPath,
          // The collector is set as Logboom's launcher sets it.
          args: ['--heap-growing-percent=300', ...server, file, readyPort, ...(node ? own.slice(node, node + 1) : own)],
          readyUrl: `http://127.0.0.1:${readyPort}/`,
        };
      }),
    };
  },
};
