/** Processes of nodes on one list that form a cluster: the real formation on real disks, over links that are function calls. */
import { mkdir } from 'node:fs/promises';
import path from 'node:path';
import { asNodeId } from '../../../../src/lib/base/ids.js';
import { noLogger } from '../../../../src/lib/base/ports/logger.js';
import { nodeEnvironmentParts } from '../../../../src/lib/platform/node-environment.js';
import { FormationPromise } from '../../../../src/server/cluster/formation/formation-promise.js';
import { joinFormation } from '../../../../src/server/cluster/formation/formation.js';
import { readFormationRecord } from '../../../../src/server/cluster/common/formation-record.js';
import type { Disk } from '../../../../src/lib/base/ports/disk.js';
import type { FormationRecord } from '../../../../src/server/cluster/common/formation-record.js';
import type { FormationState } from '../../../../src/server/cluster/formation/formation-verdict.js';
import { InitRequests, type InitOutcome } from '../../../../src/server/cluster/formation/formation-call.js';

export const listOf = (count: number): readonly { readonly id: number; readonly linkAddress: string }[] =>
  Array.from({ length: count }, (_, index) => ({ id: index + 1, linkAddress: `n${index + 1}:7402` }));

/** What an empty node of a list of three says of itself. */
export function stateOf(
  id: number,
  over: Partial<FormationState> = {},
  incarnation = `0000000000000${id}`,
): FormationState {
  const self = {
    id: asNodeId(id),
    name: `node-${id}`,
    zone: 'default',
    incarnation,
    advertisedAddresses: [`n${id}:7400`],
    linkAddress: `n${id}:7402`,
    softwareVersion: '0.1.0',
    featureLevel: 1,
    repositoryId: '',
  };
  return { self, listed: listOf(3), partitionCount: 4, replicationFactor: 3, record: undefined, ...over };
}

class Killed extends Error {}

/** The real disk, under a process that may be killed before any operation that changes something: then `next` throws. */
function mortalDisk(next: () => void): Disk {
  const { disk } = nodeEnvironmentParts;
  return {
    ...disk,
    open: async (file, mode) => {
      next();
      const opened = await disk.open(file, mode);
      return {
        path: opened.path,
        read: (target, position) => opened.read(target, position),
        write: async (buffers, position) => {
          next();
          await opened.write(buffers, position);
        },
        writeDurably: async (buffers, position) => {
          next();
          await opened.writeDurably(buffers, position);
        },
        datasync: async () => {
          next();
          await opened.datasync();
        },
        truncate: (bytes) => opened.truncate(bytes),
        reserve: (sizeBytes) => opened.reserve(sizeBytes),
        sizeBytes: () => opened.sizeBytes(),
        close: () => opened.close(),
      };
    },
    readFile: disk.readFile.bind(disk),
    list: disk.list.bind(disk),
    entries: disk.entries.bind(disk),
    exists: disk.exists.bind(disk),
    status: disk.status.bind(disk),
    link: disk.link.bind(disk),
    makeDirectory: disk.makeDirectory.bind(disk),
    removeTree: disk.removeTree.bind(disk),
    freeBytes: disk.freeBytes.bind(disk),
    lock: disk.lock.bind(disk),
    removeFile: async (file) => {
      next();
      await disk.removeFile(file);
    },
    rename: async (from, to) => {
      next();
      await disk.rename(from, to);
    },
    syncDirectory: async (directory) => {
      next();
      await disk.syncDirectory(directory);
    },
  };
}

interface Running {
  readonly promise: FormationPromise;
  readonly inits: InitRequests;
  readonly end: AbortController;
}

export class Formation {
  readonly directory: string;
  readonly alive = new Set<number>();
  /** What each running node shows. */
  readonly shown = new Map<number, FormationRecord>();
  /** Whether a call gets through; asked for the request, and again for the answer. */
  passes: (from: number, to: number) => boolean = () => true;
  /** Told before each change to the disk of a node: it may be killed there. */
  onChange: (id: number) => void = () => {};
  readonly #count: number;
  readonly #running = new Map<number, Running>();
  readonly #ends = new Map<number, AbortController>();

  constructor(directory: string, count = 3) {
    this.directory = directory;
    this.#count = count;
  }

  /** What is on the disk of a node, whether it runs or not. */
  async recordOf(id: number): Promise<FormationRecord | undefined> {
    return readFormationRecord(nodeEnvironmentParts, await this.#directoryOf(id));
  }

  async #directoryOf(id: number): Promise<string> {
    const directory = path.join(this.directory, String(id));
    for (const name of ['wal', 'partitions']) await mkdir(path.join(directory, name), { recursive: true });
    return directory;
  }

  /** Resolves when the node is a member, or has found a cluster that has to let it in. */
  async start(id: number): Promise<FormationRecord | 'join'> {
    const end = new AbortController();
    this.#ends.set(id, end);
    const directory = await this.#directoryOf(id);
    const { clock } = nodeEnvironmentParts;
    const disk = mortalDisk(() => {
      this.onChange(id);
      if (end.signal.aborted) throw new Killed();
    });
    const environment = {
      ...nodeEnvironmentParts,
      disk,
      logger: noLogger,
      clock: {
        wallMs: () => clock.wallMs(),
        monotonicMs: () => clock.monotonicMs(),
        setTimer: (delayMs: number, callback: () => void) => clock.setTimer(delayMs / 100, callback),
      },
    };
    const stored = await readFormationRecord(environment, directory);
    if (end.signal.aborted) throw new Killed();
    if (stored) this.shown.set(id, stored);
    const own = stateOf(id, { listed: listOf(this.#count) });
    const { listed } = own;
    const ask = ({ id: other }: { readonly id: number }): Promise<FormationState> =>
      this.#call(id, other, async ({ promise }) => {
        const record = this.shown.get(other);
        return stateOf(other, { listed, record, promisedTo: promise.promisedTo });
      });
    const promise = await FormationPromise.open({ environment, directory, id: own.self.id, listed, ask });
    if (end.signal.aborted) throw new Killed();
    const running = { promise, inits: new InitRequests(), end };
    // As the node does it: whoever asks is answered only once it is known what is there.
    this.#running.set(id, running);
    this.alive.add(id);
    const askPromise = ({ id: other }: { readonly id: number }): Promise<string | undefined> =>
      this.#call(id, other, async ({ promise: theirs }) =>
        this.shown.has(other) ? 'belongs to a cluster' : theirs.give(own.self.id),
      );
    const parts = { environment, directory, own, ask, askPromise, promise, inits: running.inits };
    const found = stored ?? (await joinFormation({ ...parts, signal: running.end.signal }));
    if (found === 'join' || this.#running.get(id) !== running) return found;
    this.shown.set(id, found);
    running.inits.close({ record: found });
    return found;
  }

  /** As an operator's command does: the lowest of them tries it once. */
  init(chosen: readonly number[]): Promise<InitOutcome> {
    const running = this.#running.get(Math.min(...chosen));
    if (running === undefined) return Promise.resolve({ because: 'it does not run' });
    return running.inits.ask(chosen, running.end.signal).catch((error: Error) => ({ because: error.message }));
  }

  /** The process ends; what is on its disk stays. */
  kill(id: number): void {
    this.alive.delete(id);
    this.shown.delete(id);
    this.#ends.get(id)?.abort(new Error('killed'));
    this.#ends.delete(id);
    this.#running.delete(id);
  }

  /** Whether it was started and not killed since. */
  isUp(id: number): boolean {
    return this.#ends.has(id);
  }

  killAll(): void {
    for (const id of this.#ends.keys()) this.kill(id);
  }

  async #call<Answer>(from: number, to: number, answer: (node: Running) => Promise<Answer>): Promise<Answer> {
    await new Promise((resolve) => setImmediate(resolve));
    const node = this.#running.get(to);
    if (node === undefined || !this.passes(from, to)) throw new Error('connection refused');
    const answered = await answer(node);
    if (this.#running.get(to) !== node || !this.passes(from, to)) throw new Error('connection lost');
    return answered;
  }
}
