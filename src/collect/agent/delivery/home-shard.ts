/**
 * Finds the agent's _home_ in a topic, which is the one shard with its current checkpoint, and moves it when the topic has grown:
 *
 *     fence the home  ▶  copy the checkpoint to the target  ▶  mark the home as left  ▶  unmark the target
 *
 * The third step commits the move, and fails if another run has fenced the home meanwhile. Only the home lacks the entry
 * `awayEntry`, so no other shard tells any client that it knows the agent. Decision 0065 has the reasons.
 */
import { isLogboomError, LogboomError } from '../../../lib/base/errors.js';
import { fifthFeatureLevel } from '../../../lib/base/feature-level.js';
import { awayEntry, completeCopy, shardName, shardOfKey } from '../../../lib/base/shards.js';
import type {
  CheckpointEdit,
  CheckpointWriter,
  ChosenShard,
  LogboomClient,
  ProducerState,
} from '../../../client/index.js';
import { bytesOfEdits, type CheckpointEdits } from '../../sending/checkpoint-entries.js';

/** A full batch has 256 KiB, so this lets all pending bytes of a topic travel to a distant node at once. */
const inFlightBatchesMax = 16;

export interface HomeOptions {
  readonly signal: AbortSignal;
  readonly giveUpAfterMs: number;
  readonly onInterruption: (error: Error) => void;
  /** Runs after a move to the stream, or with the error that has kept the agent where it was. */
  readonly onMove?: ((stream: string, error?: unknown) => void) | undefined;
}

/** A shard in which this run has fenced the earlier ones. */
export interface HeldShard {
  readonly shard: number;
  readonly writer: CheckpointWriter;
}

/** The value of `stayEntry`, which every checkpoint has that was copied. */
interface Stay {
  /** The number of moves up to this shard. */
  readonly moves: number;
  /** The shard's epoch when it became the home. Another one means that the cluster was restored since. */
  readonly streamEpoch: number;
  readonly trail: Trail;
}

const stayEntry = '@logboom/stay';
/** These are the values of `awayEntry` besides `completeCopy`. The target's index follows the second. */
const unusable = 'unusable';
const leftFor = 'left for ';
/** A target that takes longer for a call does not hold up the agent, which stays where it is. */
const callMs = 5000;
const changeBytesMax = 1024 * 1024;
/** Two runs that copy at the same time must not draw the same epoch. */
const epochStepMax = 2 ** 20;

export class HomeShard {
  readonly #client: LogboomClient;
  readonly #topic: string;
  readonly #producerId: string;
  readonly #options: HomeOptions;
  readonly #opened: CheckpointWriter[] = [];

  constructor(client: LogboomClient, topic: string, producerId: string, options: HomeOptions) {
    this.#client = client;
    this.#topic = topic;
    this.#producerId = producerId;
    this.#options = options;
  }

  /**
   * Fences the earlier runs, and finishes or makes a move that is due.
   *
   * @param chosen the result of `shardOf`, which is the home unless the agent is new, has crashed in a move, or has a rival
   * @throws LogboomError PRODUCER_FENCED when another run takes over at the same time
   */
  async takeOver(chosen: ChosenShard): Promise<HeldShard> {
    let result: HeldShard | undefined;
    try {
      const first = await this.#fence(chosen.shard);
      const home = isSurelyHome(first) ? first : await this.#search(first);
      const target = shardOfKey(this.#producerId, chosen.shardCount);
      const isDue = home.shard !== target && home.shard < chosen.shardCount && hasCheckpoint(home);
      result = isDue && (await this.#clusterHidesAway()) ? await this.#move(home, target) : home;
      return result;
    } finally {
      for (const writer of this.#opened.splice(0)) if (writer !== result?.writer) writer.close();
    }
  }

  /** Returns whether the agent belongs in another shard by now, and that shard responds. */
  async shouldLeave(shard: number): Promise<boolean> {
    try {
      const target = shardOfKey(this.#producerId, await this.#shardCount());
      if (target === shard || !(await this.#clusterHidesAway())) return false;
      await this.#client.producer(this.#streamOf(target), this.#producerId, this.#bounds);
      return true;
    } catch {
      // The lane's batches report what is wrong with the server, and the next check asks again.
      return false;
    }
  }

  /** Fences every shard that has anything of the agent, and decides by what they hold. */
  async #search(first: HeldShard): Promise<HeldShard> {
    const held = [first];
    for (const [shard, { epoch }] of (await this.#producers()).entries())
      if (epoch > 0 && shard !== first.shard) held.push(await this.#fence(shard));
    // The shards were read one after another. If all fences still hold, they have all been as read at one moment.
    const producers = await this.#producers();
    for (const [shard, { epoch }] of producers.entries()) {
      if (epoch === (held.find((one) => one.shard === shard)?.writer.saved.epoch ?? 0)) continue;
      throw this.#rivalError();
    }
    if (!held.some(hasCheckpoint)) return first;
    const trails = await this.#confirmedTrails(held, producers);
    const home = homeAmong([...trails.keys()]);
    for (const other of held) if (other !== home && awayOf(other) === undefined) await markAway(other, unusable);
    if (home === undefined) return this.#startAnew(first);
    if (!isSurelyHome(home)) await settle(home, trails.get(home) as Trail);
    return home;
  }

  /** Leaves out every checkpoint that stands for lost records, because the agent would skip their lines. */
  async #confirmedTrails(
    held: readonly HeldShard[],
    producers: readonly ProducerState[],
  ): Promise<Map<HeldShard, Trail>> {
    const lookup = {
      client: this.#client,
      topic: this.#topic,
      producerId: this.#producerId,
      streamEpochs: producers.map(({ streamEpoch }) => streamEpoch),
      signal: this.#options.signal,
    };
    const trails = new Map<HeldShard, Trail>();
    for (const one of held) {
      const trail = await confirmedTrail(trailOf(one), lookup);
      if (trail !== undefined) trails.set(one, trail);
    }
    return trails;
  }

  /** Empties the checkpoint, so that each source is read from where it began. The shard stays unusable until that is done. */
  async #startAnew(held: HeldShard): Promise<HeldShard> {
    const { saved, limits } = held.writer;
    const edits: CheckpointEdits = new Map([[awayEntry, Buffer.from(unusable)]]);
    for (const key of saved.entries.keys()) if (key !== awayEntry) edits.set(key, undefined);
    for (const change of cutInto(edits, limits)) await held.writer.send(undefined, change);
    await settle(held, []);
    // A writer shows the checkpoint as it was at its fence.
    const again = await this.#fence(held.shard);
    if (!isSurelyHome(again)) throw this.#rivalError();
    return again;
  }

  async #move(home: HeldShard, target: number): Promise<HeldShard> {
    const { onMove } = this.#options;
    try {
      await this.#copy(home, target);
    } catch (error) {
      this.#options.signal.throwIfAborted();
      onMove?.(this.#streamOf(target), error);
      return home;
    }
    await markAway(home, `${leftFor}${target}`);
    const arrived = await this.#fence(target);
    // Another run may have finished this move, and even made the next one.
    if (!isCopyOf(arrived, home) || targetOf(arrived) !== undefined) throw this.#rivalError();
    // After a restore in this moment, the next attempt must confirm the trail.
    if (isRestored(arrived)) throw this.#rivalError();
    await settle(arrived, trailOf(arrived));
    onMove?.(this.#streamOf(target));
    return arrived;
  }

  /** Replaces whatever the target has. It is not fenced first, because it would then know the agent without a checkpoint. */
  async #copy(home: HeldShard, target: number): Promise<void> {
    const { checkpoints } = this.#client;
    const { saved, limits } = home.writer;
    const stream = this.#streamOf(target);
    const before = await checkpoints.read(stream, this.#producerId, this.#bounds);
    // While this run holds the home, the target is not in use. If it comes into use later, its version refuses the first change.
    const now = await this.#client.producer(this.#streamOf(home.shard), this.#producerId, this.#bounds);
    if (now.epoch !== saved.epoch || now.streamEpoch !== saved.streamEpoch) throw this.#rivalError();
    const edits: CheckpointEdits = new Map([[awayEntry, Buffer.from(unusable)]]);
    for (const key of before.entries.keys()) if (!edits.has(key) && !saved.entries.has(key)) edits.set(key, undefined);
    for (const [key, value] of saved.entries) if (key !== awayEntry) edits.set(key, value);
    const last = { shard: home.shard, streamEpoch: saved.streamEpoch };
    const trail = now.lastSeq === undefined ? trailOf(home) : trailWith(trailOf(home), { ...last, seq: now.lastSeq });
    edits.set(stayEntry, encodeStay({ moves: movesOf(home) + 1, streamEpoch: before.streamEpoch, trail }));
    const changes = cutInto(edits, limits);
    changes.push({ set: [[awayEntry, Buffer.from(completeCopy)]] });
    // The home's epoch is random, and tells this run's changes from those of any other.
    const epoch = before.epoch + 1 + (saved.epoch % epochStepMax);
    const producer = { id: this.#producerId, epoch, firstRecordNumber: before.nextRecordNumber };
    for (const [index, change] of changes.entries()) {
      const checkpoint = { ...change, version: before.version + 1 + index };
      await checkpoints.update(stream, { ...this.#bounds, producer, checkpoint, expectedEpoch: before.streamEpoch });
    }
  }

  async #fence(shard: number): Promise<HeldShard> {
    const { signal, giveUpAfterMs, onInterruption } = this.#options;
    const options = { signal, giveUpAfterMs, onInterruption, inFlightBatchesMax };
    const writer = await this.#client.checkpoints.writer(this.#streamOf(shard), this.#producerId, options);
    this.#opened.push(writer);
    return { shard, writer };
  }

  /** Returns the agent's state in each shard. Its epoch is 0 where the shard has nothing of it. */
  async #producers(): Promise<ProducerState[]> {
    const { signal } = this.#options;
    const stateIn = (shard: number): Promise<ProducerState> =>
      this.#client.producer(this.#streamOf(shard), this.#producerId, { signal });
    return Promise.all(Array.from({ length: await this.#shardCount() }, (_, shard) => stateIn(shard)));
  }

  async #shardCount(): Promise<number> {
    return Math.max(1, (await this.#client.streams.get(this.#topic, { signal: this.#options.signal })).shardCount);
  }

  /** A node of 0.4.0 ignores `awayEntry`, and could send an agent of that release back to a shard that it has left. */
  async #clusterHidesAway(): Promise<boolean> {
    const { featureLevel } = await this.#client.cluster.describe({ ownView: true, signal: this.#options.signal });
    return featureLevel >= fifthFeatureLevel;
  }

  get #bounds(): { readonly signal: AbortSignal; readonly deadlineMs: number } {
    return { signal: this.#options.signal, deadlineMs: callMs };
  }

  #streamOf(shard: number): string {
    return shardName(this.#topic, shard);
  }

  #rivalError(): LogboomError {
    const message = `Another run is taking over producer ${JSON.stringify(this.#producerId)}.`;
    return new LogboomError('PRODUCER_FENCED', message);
  }
}

/**
 * Returns undefined if no checkpoint is usable. After a restore, two may look like the home, or a target may lack its copy.
 * None of these checkpoints skips a line, so the newest counts, which repeats the fewest.
 */
function homeAmong(held: readonly HeldShard[]): HeldShard | undefined {
  const oldestFirst = held.filter(hasCheckpoint).toSorted((left, right) => movesOf(left) - movesOf(right));
  const unmarked = oldestFirst.filter((one) => awayOf(one) === undefined);
  if (unmarked.length > 0) return unmarked.find(isSurelyHome) ?? unmarked.at(-1);
  const left = oldestFirst.findLast((one) => targetOf(one) !== undefined);
  if (left === undefined) return oldestFirst.findLast((one) => awayOf(one) === completeCopy);
  return held.find((one) => one.shard === targetOf(left) && isCopyOf(one, left)) ?? left;
}

function markAway({ writer }: HeldShard, value: string): Promise<void> {
  return writer.send(undefined, { set: [[awayEntry, Buffer.from(value)]] });
}

/** Makes the shard the home. */
async function settle(held: HeldShard, trail: Trail): Promise<void> {
  const stay = encodeStay({ moves: movesOf(held), streamEpoch: held.writer.saved.streamEpoch, trail });
  await held.writer.send(undefined, { set: [[stayEntry, stay]], remove: [awayEntry] });
}

function isSurelyHome(held: HeldShard): boolean {
  return hasCheckpoint(held) && awayOf(held) === undefined && !isRestored(held);
}

function isRestored(held: HeldShard): boolean {
  const { streamEpoch } = held.writer.saved;
  return (stayOf(held)?.streamEpoch ?? streamEpoch) !== streamEpoch;
}

function isCopyOf(copy: HeldShard, original: HeldShard): boolean {
  return movesOf(copy) === movesOf(original) + 1 && awayOf(copy) !== unusable;
}

const hasCheckpoint = ({ writer }: HeldShard): boolean => writer.saved.version > 0;
const awayOf = ({ writer }: HeldShard): string | undefined => writer.saved.entries.get(awayEntry)?.toString();
const movesOf = (held: HeldShard): number => stayOf(held)?.moves ?? 0;
const trailOf = (held: HeldShard): Trail => stayOf(held)?.trail ?? [];
const encodeStay = (stay: Stay): Buffer => Buffer.from(JSON.stringify(stay));

function stayOf({ writer }: HeldShard): Stay | undefined {
  const value = writer.saved.entries.get(stayEntry);
  return value && (JSON.parse(value.toString()) as Stay);
}

/** Returns the shard for which the agent has left this one. */
function targetOf(held: HeldShard): number | undefined {
  const away = awayOf(held);
  return away?.startsWith(leftFor) ? Number(away.slice(leftFor.length)) : undefined;
}

/** Cuts the edits into changes that the server accepts, and keeps their order. */
function cutInto(edits: CheckpointEdits, limits: CheckpointWriter['limits']): CheckpointEdit[] {
  const entriesMax = limits.checkpoints.changeEntries;
  const bytesMax = Math.min(changeBytesMax, limits.batchBytes);
  const changes: { set: [string, Buffer][]; remove: string[] }[] = [];
  let bytes = 0;
  for (const [key, value] of edits) {
    const size = bytesOfEdits(new Map([[key, value]]));
    let change = changes.at(-1);
    if (change === undefined || change.set.length + change.remove.length === entriesMax || bytes + size > bytesMax) {
      changes.push((change = { set: [], remove: [] }));
      bytes = 0;
    }
    if (value === undefined) change.remove.push(key);
    else change.set.push([key, value]);
    bytes += size;
  }
  return changes;
}

interface LastRecord {
  readonly shard: number;
  readonly streamEpoch: number;
  readonly seq: number;
}

/**
 * A checkpoint that has moved also stands for records in the shards that the agent has left. Its _trail_ names the last one in each.
 * A restore takes every shard back to another moment, so it may keep the checkpoint and lose those records.
 */
type Trail = readonly LastRecord[];

interface TrailLookup {
  readonly client: LogboomClient;
  readonly topic: string;
  readonly producerId: string;
  /** The present epoch of each shard of the topic. */
  readonly streamEpochs: readonly number[];
  readonly signal: AbortSignal;
}

/** A shard that has its later record has the earlier ones too, so one entry for each shard is enough. */
const trailWith = (trail: Trail, last: LastRecord): Trail => [
  ...trail.filter(({ shard }) => shard !== last.shard),
  last,
];

/**
 * Returns undefined if a restore has lost one of the records. Retention loses none in this sense. The result has the present epochs,
 * because a stream remembers only its last few.
 */
async function confirmedTrail(trail: Trail, lookup: TrailLookup): Promise<Trail | undefined> {
  const confirmed: LastRecord[] = [];
  for (const last of trail) {
    const streamEpoch = lookup.streamEpochs[last.shard];
    if (streamEpoch === undefined) return undefined;
    if (streamEpoch !== last.streamEpoch && !(await isKept(last, lookup))) return undefined;
    confirmed.push({ ...last, streamEpoch });
  }
  return confirmed;
}

/** The refusal of an earlier epoch says up to which seq its records were kept. */
async function isKept({ shard, streamEpoch, seq }: LastRecord, lookup: TrailLookup): Promise<boolean> {
  const { client, topic, producerId, signal } = lookup;
  try {
    await client.checkpoints.read(shardName(topic, shard), producerId, { signal, expectedEpoch: streamEpoch });
    return true;
  } catch (error) {
    if (!isLogboomError(error, 'STREAM_EPOCH_MISMATCH')) throw error;
    return seq < Number(error.facts['fork_seq'] ?? 0);
  }
}
