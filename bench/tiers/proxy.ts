/** A process that passes requests on to a port of this machine, each after a delay. It answers any message with its totals. */
import { Agent, createServer, request } from 'node:http';
import type { AddressInfo } from 'node:net';

export interface Traffic {
  readonly port: number;
  /** Of GET alone. */
  readonly requests: number;
  readonly bytes: number;
  readonly uploadedBytes: number;
  /** Counts all requests, by keys such as `LIST chunks`. */
  readonly byKind: Record<string, number>;
}

const [targetPort, delayMs] = process.argv.slice(2).map(Number);
const agent = new Agent({ keepAlive: true });
const totals = { requests: 0, bytes: 0, uploadedBytes: 0, byKind: {} as Traffic['byKind'] };

function kindOf(method = '', path = ''): string {
  const [folder = 'other'] = /chunks|segments|manifests|confirmations/.exec(path) ?? [];
  return `${path.includes('list-type=') ? 'LIST' : method} ${folder}`;
}

const server = createServer((incoming, outgoing) => {
  const { method, url: path, headers } = incoming;
  const kind = kindOf(method, path);
  totals.byKind[kind] = (totals.byKind[kind] ?? 0) + 1;
  totals.uploadedBytes += Number(headers['content-length'] ?? 0);
  setTimeout(() => {
    const passed = request({ host: '127.0.0.1', port: targetPort, method, path, headers, agent }, (answer) => {
      if (method === 'GET') {
        totals.requests += 1;
        answer.on('data', (chunk: Buffer) => (totals.bytes += chunk.length));
      }
      answer.pipe(outgoing.writeHead(answer.statusCode ?? 502, answer.headers));
    });
    incoming.pipe(passed.once('error', () => outgoing.destroy()));
  }, delayMs);
});

const tell = (): unknown =>
  process.send?.({ port: (server.address() as AddressInfo).port, ...totals } satisfies Traffic);
server.listen(0, '127.0.0.1', tell);
process.on('message', tell).once('disconnect', () => process.exit());
