/** A TCP proxy on loopback that delays both directions, and can limit the rate towards the server. */
import { connect, createServer, type AddressInfo, type Socket } from 'node:net';
import { onTestFinished } from 'vitest';

export interface SlowLink {
  readonly address: string;
  delayMs: number;
  /** Bytes beyond this rate wait in a queue without a limit. */
  uploadBytesPerSecond: number;
  connections: number;
  uploadedBytes: number;
}

const tickMs = 5;

export async function slowLink(target: string, shape: Partial<SlowLink> = {}): Promise<SlowLink> {
  const { hostname, port } = new URL(`tcp://${target}`);
  const sockets: Socket[] = [];
  const carry = (from: Socket, to: Socket, isUpload: boolean): void => {
    const queue: { bytes: Buffer; dueMs: number }[] = [];
    from.on('data', (bytes: Buffer) => queue.push({ bytes, dueMs: performance.now() + link.delayMs }));
    const timer = setInterval(() => {
      let allowed = isUpload ? Math.floor((link.uploadBytesPerSecond * tickMs) / 1000) : Infinity;
      for (let next = queue[0]; next && next.dueMs <= performance.now() && allowed > 0; next = queue[0]) {
        const part = next.bytes.subarray(0, allowed);
        to.write(part);
        allowed -= part.length;
        if (isUpload) link.uploadedBytes += part.length;
        next.bytes = next.bytes.subarray(part.length);
        if (next.bytes.length === 0) queue.shift();
      }
    }, tickMs);
    from.on('error', () => {});
    from.on('close', () => {
      clearInterval(timer);
      to.destroy();
    });
    sockets.push(from);
  };
  const server = createServer({ noDelay: true }, (near) => {
    const far = connect({ host: hostname, port: Number(port), noDelay: true });
    link.connections += 1;
    carry(near, far, true);
    carry(far, near, false);
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  onTestFinished(() => {
    server.close();
    for (const socket of sockets) socket.destroy();
  });
  const address = `127.0.0.1:${(server.address() as AddressInfo).port}`;
  const link = { address, delayMs: 0, uploadBytesPerSecond: Infinity, connections: 0, uploadedBytes: 0, ...shape };
  return link;
}
