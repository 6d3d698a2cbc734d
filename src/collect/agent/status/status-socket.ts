/**
 * A running agent listens on a Unix socket in its state directory. The socket serves `logboom agent status`, and it is
 * the directory's lock: only a live process can listen, so nothing that a kill or a reboot leaves behind can be
 * mistaken for an agent. Unlike a process id, this also holds between containers that share the directory.
 */
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { open, readdir, rm, symlink } from 'node:fs/promises';
import { connect, createServer, type Server, type Socket } from 'node:net';
import path from 'node:path';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { LogboomError } from '../../../lib/base/errors.js';
import type { StatusReport } from './status.js';

const socketName = /^agent-[\da-f]+\.sock$/;
const lockAttempts = 6;
const connectionsMax = 16;
const responseTimeoutMs = 10_000;
/** A connection is reset when the listener closes before it has accepted it. */
const nobodyListens = ['ECONNREFUSED', 'ECONNRESET', 'ENOENT', 'ENOTSOCK'];

/** Returns undefined if no process is listening. */
async function reach(file: string): Promise<Socket | undefined> {
  const socket = connect(file);
  try {
    await once(socket, 'connect');
    return socket;
  } catch (error) {
    if (nobodyListens.includes((error as NodeJS.ErrnoException).code ?? '')) return undefined;
    throw error;
  }
}

export class StatusSocket {
  readonly #file: string;
  readonly #handle: SocketDirectory;
  readonly #server: Server;

  private constructor(file: string, handle: SocketDirectory, report: () => Promise<StatusReport>) {
    this.#file = file;
    this.#handle = handle;
    this.#server = createServer((socket) => {
      socket.on('error', () => {}).setTimeout(responseTimeoutMs, () => socket.destroy());
      socket.once('data', () => {
        report().then(
          (status) => socket.end(JSON.stringify(status)),
          () => socket.destroy(),
        );
      });
    });
    this.#server.maxConnections = connectionsMax;
  }

  /**
   * Listens before checking for other sockets, so that at least one of two agents sees the other. If both do, both back
   * off and retry.
   *
   * @throws LogboomError STATE_DIRECTORY_LOCKED
   */
  static async lock(directory: string, report: () => Promise<StatusReport>): Promise<StatusSocket> {
    for (let attempt = 0; attempt < lockAttempts; attempt++) {
      if (attempt > 0) await sleep(Math.random() * 200);
      const file = path.join(directory, `agent-${randomBytes(6).toString('hex')}.sock`);
      const socket = new StatusSocket(file, await openSocketDirectory(directory), report);
      let isAlone = false;
      try {
        isAlone = await socket.#listen();
      } finally {
        if (!isAlone) await socket.close();
      }
      if (isAlone) return socket;
    }
    throw new LogboomError('STATE_DIRECTORY_LOCKED', `another agent is running with the state directory ${directory}`, {
      facts: { directory },
    });
  }

  /** False after the directory was deleted or emptied. */
  get isInPlace(): boolean {
    return existsSync(this.#file);
  }

  async close(): Promise<void> {
    // This deletes the socket's file, through the short path, which must therefore still be open.
    this.#server.close();
    await this.#handle.close();
  }

  async #listen(): Promise<boolean> {
    const own = path.basename(this.#file);
    const directory = this.#handle.path;
    await once(this.#server.listen(path.join(directory, own)), 'listening');
    // A connection that cannot be accepted, for lack of descriptors, must not end the agent.
    this.#server.on('error', () => {});
    for (const name of await readdir(directory)) {
      if (name === own || !socketName.test(name)) continue;
      const other = await reach(path.join(directory, name));
      other?.destroy();
      if (other) return false;
      await rm(path.join(directory, name), { force: true });
    }
    return this.isInPlace;
  }
}

/** Returns undefined if no agent is running with this state directory. */
export async function askStatus(directory: string): Promise<StatusReport | undefined> {
  let handle: SocketDirectory;
  try {
    handle = await openSocketDirectory(directory);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return undefined;
    throw error;
  }
  try {
    for (const name of (await readdir(directory)).filter((each) => socketName.test(each))) {
      const socket = await reach(path.join(handle.path, name));
      if (!socket) continue;
      socket.setTimeout(responseTimeoutMs, () => socket.destroy()).write('status\n');
      try {
        return JSON.parse(await text(socket)) as StatusReport;
      } catch (cause) {
        throw new Error('the agent does not answer: it may be starting, stopping or suspended', { cause });
      }
    }
    return undefined;
  } finally {
    await handle.close();
  }
}

/** macOS allows 103 bytes, of which the socket's own name takes 24. */
const directoryBytesMax = 79;

interface SocketDirectory {
  /** This path leads to the directory until `close` is called. */
  readonly path: string;
  close(): Promise<void>;
}

/**
 * A Unix socket's path is limited to about 100 bytes, so the sockets of a deep directory need a shorter path to it.
 *
 * @throws Error with the code ENOENT if the directory does not exist
 */
export async function openSocketDirectory(directory: string): Promise<SocketDirectory> {
  const handle = await open(directory);
  const throughProc = `/proc/self/fd/${handle.fd}`;
  if (existsSync(throughProc)) return { path: throughProc, close: () => handle.close() };
  await handle.close();

  if (Buffer.byteLength(directory) <= directoryBytesMax) return { path: directory, close: () => Promise.resolve() };
  // The link is in /tmp, because the path in TMPDIR can be too long as well.
  const link = `/tmp/logboom-${randomBytes(12).toString('hex')}`;
  await symlink(path.resolve(directory), link);
  return { path: link, close: () => rm(link, { force: true }) };
}
