/**
 * Before a cluster exists, a node promises one founder that it will join only the cluster that this founder forms.
 *
 * The promise is durable in `formation.json` before it is sent. It moves to another founder only if that one has a
 * lower id and the previous founder has yielded. A founder has yielded when it has itself promised a lower node, so it
 * can never form a cluster. Promises therefore only move to lower ids, and a founder that is forming a cluster keeps
 * all of its promises. formation.ts builds on this.
 */
import * as z from 'zod';
import { asNodeId, type NodeId } from '../../../lib/base/ids.js';
import { Semaphore } from '../../../lib/async/semaphore.js';
import { damaged, readChecksummedJson, writeChecksummedJson } from '../../../lib/platform/checksummed-json.js';
import type { Environment } from '../../../lib/base/ports/environment.js';
import type { ListedNode } from '../../config/index.js';
import type { FormationState } from './formation-verdict.js';

const formatVersion = 1;
const advice = 'The node belongs to no cluster yet: move its files aside, so that it has an empty data directory';
const fields = z.object({ founder: z.int().min(1).transform(asNodeId) });

export interface PromiseState {
  readonly id: NodeId;
  readonly promisedTo: NodeId | undefined;
  /** This node is writing the formation record as founder, or has written it. */
  readonly isFounding: boolean;
}

/**
 * Decides whether a node may promise `founder`. `ask` means that it may only if the current holder of the promise has
 * yielded.
 */
export function judgePromise({ id, promisedTo, isFounding }: PromiseState, founder: NodeId): 'give' | 'ask' | 'refuse' {
  if (promisedTo === undefined || promisedTo === founder) return 'give';
  if (founder > promisedTo) return 'refuse';
  if (promisedTo === id) return isFounding ? 'refuse' : 'give';
  return 'ask';
}

/**
 * Whether a founder has yielded to a node with a lower id, and so will never found a cluster itself. One that has
 * forgotten its promise does not count.
 */
export function hasYielded({ self, record, promisedTo }: FormationState): boolean {
  return record === undefined && promisedTo !== undefined && promisedTo < self.id;
}

export interface FormationPromiseParts {
  readonly environment: Pick<Environment, 'disk' | 'crc32'>;
  /** The absolute path of the data directory, which this node has locked. */
  readonly directory: string;
  readonly id: NodeId;
  readonly listed: readonly ListedNode[];
  /** Rejects when the node does not respond. */
  readonly ask: (node: ListedNode) => Promise<FormationState>;
}

export class FormationPromise {
  readonly #parts: FormationPromiseParts;
  #promisedTo: NodeId | undefined;
  #isFounding = false;
  /** True while a new promise is being written. The node must not start founding meanwhile. */
  #isChanging = false;
  /** Serializes decisions, because each depends on the promise that the previous one wrote. */
  readonly #deciding = new Semaphore(1);

  private constructor(parts: FormationPromiseParts, promisedTo: NodeId | undefined) {
    this.#parts = parts;
    this.#promisedTo = promisedTo;
  }

  /** @throws LogboomError DATA_CORRUPT, DATA_DIRECTORY_MISMATCH (a newer format) */
  static async open(parts: FormationPromiseParts): Promise<FormationPromise> {
    const file = fileOf(parts.directory);
    const found = await readChecksummedJson(parts.environment, file, { versionMax: formatVersion, advice });
    if (found === undefined) return new FormationPromise(parts, undefined);
    const parsed = fields.safeParse(found);
    if (!parsed.success) throw damaged(file, 'founder is not the id of a node', advice);
    return new FormationPromise(parts, parsed.data.founder);
  }

  /** The founder that holds this node's promise. */
  get promisedTo(): NodeId | undefined {
    return this.#promisedTo;
  }

  /** Resolves with undefined once the promise is durable, or with the reason why it is not given. @throws DiskError */
  give(founder: NodeId): Promise<string | undefined> {
    return this.#deciding.run(() => this.#give(founder));
  }

  /** Tries to start founding the cluster. Once this returns true, the node no longer yields to another founder. */
  beginFounding(): boolean {
    this.#isFounding ||= this.#promisedTo === this.#parts.id && !this.#isChanging;
    return this.#isFounding;
  }

  async #give(founder: NodeId): Promise<string | undefined> {
    const { environment, directory, id } = this.#parts;
    const before = this.#promisedTo;
    const verdict = judgePromise({ id, promisedTo: before, isFounding: this.#isFounding }, founder);
    const problem = verdict === 'give' ? undefined : await this.#problem(before as NodeId, verdict);
    if (problem !== undefined || before === founder) return problem;
    this.#isChanging = true;
    try {
      await writeChecksummedJson(environment, fileOf(directory), { formatVersion, founder });
      this.#promisedTo = founder;
    } finally {
      this.#isChanging = false;
    }
    return undefined;
  }

  async #problem(before: NodeId, verdict: 'ask' | 'refuse'): Promise<string | undefined> {
    const { id, listed, ask } = this.#parts;
    if (before === id) return `node ${id} is forming a cluster itself`;
    const promised = `node ${id} has promised to form the cluster with node ${before}`;
    const remedy =
      `start node ${before} (with an empty data directory if its own is lost) and include it in the cluster, or ` +
      `give node ${id} an empty data directory`;
    const holder = listed.find((node) => node.id === before);
    if (verdict === 'refuse' || holder === undefined) return `${promised}: ${remedy}`;
    try {
      return hasYielded(await ask(holder)) ? undefined : `${promised}, which has not yielded to another node yet`;
    } catch {
      return `${promised}, which does not answer: ${remedy}`;
    }
  }
}

const fileOf = (directory: string): string => `${directory}/formation.json`;
