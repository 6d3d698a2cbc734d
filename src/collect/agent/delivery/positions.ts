/**
 * Records which topic holds each source's checkpoint, with a local copy of that checkpoint, in `checkpoints.json`.
 *
 * The copy is written lazily. But when a source joins a topic or is forgotten, the file is written before the server is
 * updated. So the next run knows which topic to query, whatever its configuration says.
 */
import { groupCommit } from '../../../lib/async/group-commit.js';
import { messageOf } from '../../../lib/base/errors.js';
import type { Clock, Timer } from '../../../lib/base/ports/clock.js';
import type { Logger } from '../../../lib/base/ports/logger.js';
import { Problem } from '../../../lib/base/problem.js';
import type { SourceCheckpoint } from '../common/source.js';
import type { StateFiles } from '../common/state-files.js';
import type { StoredSource } from '../../sending/checkpoint-entries.js';
import type { TopicIncarnation } from './server.js';

export interface SourcePosition {
  readonly topic: string;
  /**
   * A number that rises whenever a source joins a topic. A checkpoint with a lower one is left from an earlier
   * assignment.
   */
  readonly generation: number;
  /** The source's checkpoint when it joined the topic, which applies until the topic has one of this generation. */
  origin: SourceCheckpoint;
  acknowledged: SourceCheckpoint;
  /** Whether a source of this run relies on the position. */
  isClaimed?: boolean;
}

interface KnownTopic extends TopicIncarnation {
  /** Every source that joined the topic up to this generation has a local position, unless it has left or was forgotten. */
  generation: number;
}

type EncodedCheckpoint = [name: string, base64: string][];

interface FileContent {
  readonly formatVersion: number;
  readonly topics: readonly ({ readonly name: string } & KnownTopic)[];
  readonly sources: readonly {
    readonly id: string;
    readonly topic: string;
    readonly generation: number;
    readonly origin: EncodedCheckpoint;
    readonly acknowledged: EncodedCheckpoint;
  }[];
}

const fileName = 'checkpoints.json';
const formatVersion = 1;
const saveAfterMs = 5000;
/** The save interval grows by this much per source, so that saving takes a constant share of the time. */
const saveGapMs = 5;

export const noCheckpoint: SourceCheckpoint = new Map();

export class Positions {
  readonly #files: StateFiles;
  readonly #clock: Clock;
  readonly #problem: Problem;
  readonly #positions = new Map<string, SourcePosition>();
  readonly #topics = new Map<string, KnownTopic>();
  #generation = 0;
  #mustSave = false;
  #saving: Promise<void> = Promise.resolve();
  #saveTimer: Timer | undefined;

  constructor(files: StateFiles, clock: Clock, logger: Logger) {
    this.#files = files;
    this.#clock = clock;
    this.#problem = new Problem(logger, {
      begins: 'the local copy of the checkpoints cannot be used',
      ends: 'the local copy of the checkpoints is written again',
    });
  }

  async load(): Promise<void> {
    try {
      const text = await this.#files.read(fileName);
      if (text === undefined) return;
      const content = JSON.parse(text) as FileContent;
      if (content.formatVersion !== formatVersion) throw new Error(`it is not of format ${formatVersion}`);
      for (const { name, clusterId, createdMs, epoch, generation } of content.topics) {
        if (!Number.isSafeInteger(generation)) throw new Error('a topic is malformed');
        this.#topics.set(name, { clusterId, createdMs, epoch, generation });
        this.#generation = Math.max(this.#generation, generation);
      }
      for (const { id, topic, generation, origin, acknowledged } of content.sources) {
        if (!this.#topics.has(topic) || !Number.isSafeInteger(generation)) throw new Error('a source is malformed');
        this.#set(id, { topic, generation, origin: decode(origin), acknowledged: decode(acknowledged) });
      }
    } catch (error) {
      this.#positions.clear();
      this.#topics.clear();
      this.#problem.set(`${fileName} cannot be read: ${messageOf(error)}. It is rebuilt from the server`, 'read');
    }
  }

  get(id: string): SourcePosition | undefined {
    return this.#positions.get(id);
  }

  /** Whether any run has read the checkpoint of this topic. */
  knows(topic: string): boolean {
    return this.#topics.has(topic);
  }

  of(topic: string): Map<string, SourceCheckpoint> {
    const checkpoints = new Map<string, SourceCheckpoint>();
    for (const [id, position] of this.#positions)
      if (position.topic === topic) checkpoints.set(id, position.acknowledged);
    return checkpoints;
  }

  /**
   * Assigns the source to `topic`, which must be reconciled. The source must have nothing in flight to its previous
   * topic.
   */
  claim(id: string, topic: string): SourcePosition {
    let position = this.#positions.get(id);
    if (position?.topic !== topic) {
      const origin = position?.acknowledged ?? noCheckpoint;
      // The wall clock keeps generations rising even if the state directory is lost.
      const generation = Math.max(this.#generation + 1, Math.floor(this.#clock.wallMs()));
      position = this.#set(id, { topic, generation, origin, acknowledged: origin });
      (this.#topics.get(topic) as KnownTopic).generation = generation;
      this.#saveBeforeSending();
    }
    position.isClaimed = true;
    return position;
  }

  acknowledge(position: SourcePosition, checkpoint: SourceCheckpoint): void {
    position.acknowledged = checkpoint;
    this.#saveLater();
  }

  forget(id: string): void {
    if (this.#positions.delete(id)) this.#saveBeforeSending();
  }

  /**
   * Merges in the server's checkpoints for a topic. Afterwards, a stored source whose position is not at this topic is
   * obsolete there.
   *
   * @param stored undefined when the server has no checkpoint of this agent
   * @returns whether the topic was restored since it was last reconciled
   */
  reconcile(topic: string, life: TopicIncarnation, stored: ReadonlyMap<string, StoredSource> | undefined): boolean {
    const before = this.#topics.get(topic);
    // A topic that is newer than the snapshot is created again, and only the cluster's id distinguishes that from a
    // deletion.
    const isOtherCluster = before?.clusterId !== undefined && before.clusterId !== life.clusterId;
    const wasRestored = isOtherCluster || (before?.createdMs === life.createdMs && before.epoch !== life.epoch);
    const known = { ...life, generation: before?.generation ?? 0 };
    this.#topics.set(topic, known);
    for (const [id, position] of this.#positions) {
      if (position.topic !== topic) continue;
      // The records were deleted on purpose, with their topic or by retention, and are not sent again.
      if (stored === undefined && !wasRestored) position.origin = position.acknowledged;
      const source = stored?.get(id);
      if (source?.generation !== position.generation) position.acknowledged = position.origin;
      else if (source.hasEnded) this.#positions.delete(id);
      else position.acknowledged = source.checkpoint;
    }
    if (stored !== undefined) this.#adopt(topic, known, stored);
    this.#saveBeforeSending();
    return wasRestored;
  }

  /**
   * Resolves when the changes that must precede a batch are written, or the write has failed. A full disk does not stop
   * collection.
   */
  durable(): Promise<void> {
    if (this.#mustSave) this.#saving = this.#save();
    this.#mustSave = false;
    return this.#saving;
  }

  close(): Promise<void> {
    this.#mustSave ||= this.#saveTimer !== undefined;
    return this.durable();
  }

  /** Adopts the sources that only the server knows, because the local file was lost or could not be written. */
  #adopt(topic: string, known: KnownTopic, stored: ReadonlyMap<string, StoredSource>): void {
    const unknown = [...stored].filter(([, { generation }]) => generation > known.generation);
    for (const [id, { generation, hasEnded, checkpoint }] of unknown) {
      known.generation = Math.max(known.generation, generation);
      this.#generation = Math.max(this.#generation, generation);
      const other = this.#positions.get(id);
      if (other !== undefined && (other.isClaimed === true || other.generation >= generation)) continue;
      if (hasEnded) this.#positions.delete(id);
      else this.#set(id, { topic, generation, origin: noCheckpoint, acknowledged: checkpoint });
    }
  }

  #set(id: string, position: SourcePosition): SourcePosition {
    this.#generation = Math.max(this.#generation, position.generation);
    this.#positions.set(id, position);
    return position;
  }

  #saveLater(): void {
    this.#saveTimer ??= this.#clock.setTimer(Math.max(saveAfterMs, this.#positions.size * saveGapMs), () => {
      this.#mustSave = true;
      void this.durable();
    });
  }

  #saveBeforeSending(): void {
    this.#mustSave = true;
    this.#saveLater();
  }

  readonly #save = groupCommit(async () => {
    this.#saveTimer?.cancel();
    this.#saveTimer = undefined;
    const content: FileContent = {
      formatVersion,
      topics: Array.from(this.#topics, ([name, known]) => ({ name, ...known })),
      sources: Array.from(this.#positions, ([id, { topic, generation, origin, acknowledged }]) => {
        return { id, topic, generation, origin: encode(origin), acknowledged: encode(acknowledged) };
      }),
    };
    try {
      await this.#files.replace(fileName, `${JSON.stringify(content)}\n`);
      this.#problem.clear();
    } catch (error) {
      this.#problem.set(
        `${messageOf(error)}. Collection continues: check the free space and permissions of the state directory`,
      );
    }
  });
}

const encode = (checkpoint: SourceCheckpoint): EncodedCheckpoint =>
  Array.from(checkpoint, ([name, value]) => [name, value.toString('base64')]);

const decode = (entries: EncodedCheckpoint): SourceCheckpoint =>
  new Map(entries.map(([name, base64]) => [name, Buffer.from(base64, 'base64')]));
