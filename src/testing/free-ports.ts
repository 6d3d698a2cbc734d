/**
 * Ports on loopback for servers that tests start. Tests run side by side, and a port looks free while its server is down. So a
 * process owns whole blocks of ports: it listens on the first port of a block for as long as it lives, and hands out each of the
 * others once.
 */
import { createServer, type Server } from 'node:net';

/** Below the range of outgoing connections: a client that tries a port of that range can end up connected to itself. */
const firstPort = 12_000;
const lastPort = 30_000;
const blockPorts = 100;

let nextPort = firstPort;
let blockEnd = firstPort;
let lastRequest: Promise<unknown> = Promise.resolve();

/** The first of `count` free ports, one after another. */
export function freePorts(count: number): Promise<number> {
  const request = lastRequest.then(() => take(count));
  lastRequest = request;
  return request;
}

async function take(count: number): Promise<number> {
  for (;;) {
    while (nextPort + count > blockEnd) await claimBlock();
    const port = nextPort;
    nextPort += count;
    const free = await Promise.all(Array.from({ length: count }, (_, index) => isFree(port + index)));
    if (free.every(Boolean)) return port;
  }
}

async function claimBlock(): Promise<void> {
  for (let port = blockEnd; port < lastPort; port += blockPorts) {
    const claim = await listen(port);
    if (claim === undefined) continue;
    claim.unref();
    nextPort = port + 1;
    blockEnd = port + blockPorts;
    return;
  }
  throw new Error(`no block of ports is free between ${firstPort} and ${lastPort}`);
}

async function isFree(port: number): Promise<boolean> {
  const server = await listen(port);
  if (server === undefined) return false;
  await new Promise((resolve) => server.close(resolve));
  return true;
}

/** Undefined when the port is taken. */
function listen(port: number): Promise<Server | undefined> {
  return new Promise((resolve) => {
    const server = createServer((socket) => socket.destroy());
    server.once('error', () => resolve(undefined));
    server.listen({ host: '127.0.0.1', port, exclusive: true }, () => resolve(server));
  });
}
