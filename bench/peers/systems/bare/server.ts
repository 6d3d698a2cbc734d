/**
 * What is left of a replicated log in Node when the log is taken away: the first node takes messages over gRPC, hands their bytes to two
 * others over plain TCP, each writes them durably, once, and the first answers when it and one other have. No consensus, checksum, index,
 * position or check of the records, and nothing can be read back. What it reaches is about the bound that Node, grpc-js and the disk
 * set for Logboom.
 *
 *     server.ts FILE READY_PORT PORT [PORTS OF THE TWO OTHERS]
 */
import { once } from 'node:events';
import * as fs from 'node:fs';
import * as http from 'node:http';
import * as net from 'node:net';
import { setTimeout as delay } from 'node:timers/promises';
import { promisify } from 'node:util';
import { Server, ServerCredentials, type ServerDuplexStream } from '@grpc/grpc-js';
import { widenWindows } from '../../../../src/services/protocols/grpc/flow-control.js';
import { countBytes, methods, pack } from './wire.js';

type Call = ServerDuplexStream<Buffer, Buffer>;

const host = '127.0.0.1';
const ringBytes = 64 << 20;
/** The slower follower is waited for beyond it: all three are to write everything. */
const lagBytesMax = 16 << 20;

/** Group commit into a file whose blocks are all there. Answers what appends. */
function openRing(file: string, onDurable: (bytes: number) => void): (bytes: Buffer) => void {
  const descriptor = fs.openSync(file, fs.constants.O_CREAT | fs.constants.O_WRONLY | fs.constants.O_DSYNC);
  // Page by page: the kernel would otherwise keep them in large units, and each small write would cost one of those.
  const filling = fs.openSync(file, 'r+');
  const page = Buffer.alloc(4096);
  for (let at = 0; at < ringBytes; at += page.length) fs.writeSync(filling, page);
  fs.fsyncSync(filling);
  const waiting: Buffer[] = [];
  let position = 0;
  let isWriting = false;
  const write = (): void => {
    isWriting = waiting.length > 0;
    if (!isWriting) return;
    fs.writev(descriptor, waiting.splice(0), position, (error, bytes) => {
      if (error) throw error;
      position = (position + bytes) % ringBytes;
      onDurable(bytes);
      write();
    });
  };
  return (bytes) => {
    waiting.push(bytes);
    if (!isWriting) write();
  };
}

async function follow(file: string, port: number): Promise<void> {
  let leader: net.Socket | undefined;
  const append = openRing(file, (bytes) => leader?.write(pack([], bytes)));
  const server = net.createServer({ noDelay: true }, (socket) => (leader = socket.on('data', append)));
  await once(server.listen(port, host), 'listening');
}

async function connect(port: number, onDurable: (bytes: number) => void): Promise<net.Socket> {
  const socket = net.connect({ host, port, noDelay: true });
  try {
    await once(socket, 'connect');
  } catch {
    await delay(50);
    return connect(port, onDurable);
  }
  let rest: Buffer = Buffer.alloc(0);
  return socket.on('data', (chunk: Buffer) => {
    rest = rest.length === 0 ? chunk : Buffer.concat([rest, chunk]);
    for (; rest.length >= countBytes; rest = rest.subarray(countBytes)) onDurable(rest.readUInt32LE());
  });
}

async function lead(file: string, port: number, others: readonly number[]): Promise<void> {
  const durable: [number, number, number] = [0, 0, 0];
  const unanswered: { readonly end: number; readonly answer: () => void }[] = [];
  const tails = new Set<Call>();
  let end = 0;
  const durableOn = (node: number) => (bytes: number) => {
    durable[node] = (durable[node] ?? 0) + bytes;
    const [own, second, third] = durable;
    const committed = Math.min(own, Math.max(second, third), Math.min(second, third) + lagBytesMax);
    while (unanswered[0] !== undefined && unanswered[0].end <= committed) unanswered.shift()?.answer();
  };
  const append = openRing(file, durableOn(0));
  const followers = await Promise.all(others.map((other, index) => connect(other, durableOn(index + 1))));
  const server = new Server({ 'grpc.enable_channelz': 0 });
  server.addService(methods, {
    append: (call: Call) => {
      let records = 0;
      call.on('data', (message: Buffer) => {
        for (const follower of followers) follower.write(message);
        append(message);
        end += message.length;
        const answer = (): void => {
          records += message.readUInt32LE();
          call.write(pack([], records));
          for (const tail of tails) tail.write(message);
        };
        unanswered.push({ end, answer });
      });
    },
    tail: (call: Call) => {
      tails.add(call.once('cancelled', () => tails.delete(call)));
      call.write(pack([]));
    },
  });
  await promisify(server.bindAsync.bind(server))(`${host}:${port}`, ServerCredentials.createInsecure());
  widenWindows(server);
}

const [file = '', ...ports] = process.argv.slice(2);
const [readyPort = 0, port = 0, ...others] = ports.map(Number);
await (others.length === 0 ? follow(file, port) : lead(file, port, others));
http.createServer((_request, response) => response.end()).listen(readyPort, host);
