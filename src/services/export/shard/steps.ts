/**
 * The steps of one shard's export: build a file, claim its range, store the intent, put if absent, advance.
 *
 * Why each record is in exactly one object: a step is stored only on top of the revision that it began with, so all writers agree
 * on one sequence of ranges and names. A writer puts only under the name of a stored intent, and only all of its records that are
 * not erased. So a
 * writer that is deposed, or a request that arrives late, can at most create the object that its successor would create. The
 * position passes a range only when the object is stored, or together with a gap that reports it.
 *
 * Another copy of the cluster has a table of its own, so the store decides between the two: an intent is stored only for a range that
 * was claimed there for this stream's records.
 */
import { assert } from '../../../lib/base/assert.js';
import { isLogboomError } from '../../../lib/base/errors.js';
import { sixthFeatureLevel, thirdFeatureLevel } from '../../../lib/base/feature-level.js';
import type { StreamsReplica } from '../../../server/cluster/index.js';
import { seqIn } from '../../groups/shards/positions.js';
import type { GroupPosition } from '../../groups/table/group-entries.js';
import type { ObjectStore } from '../../../core/object-store/index.js';
import type { StreamView } from '../../../core/streams/index.js';
import { hasEnded, needsRecovery, withGap, withoutDeletion, withUndone } from '../common/state.js';
import type { StoredGap, ObjectIntent, ExportProgress, ExportShardState, Fingerprint } from '../common/state.js';
import { claimName, isObjectOf, objectName } from '../files/names.js';
import type { ExportFileWriters, FinishedFile } from '../files/types.js';
import { putClaim, readClaim } from '../locations/claims.js';
import { buildFile, lostFrom, rebuildFile, type ShardExportTask } from './cutting.js';
import { compare, fingerprintAt, hasGoneBack } from './fingerprints.js';
import { historiesOf, type ShardHistory } from './histories.js';
import { ownHistories, twoHistories, type OwnershipInput } from './ownership.js';
import { findUndone, hasObject, recoverPosition, startOfLastRange, type RecoveredPosition } from './recovery.js';

export interface ShardStepParts {
  readonly replica: StreamsReplica;
  /** This view must be newer than the task's state. Otherwise a newer stream would be taken for a deleted one. */
  readonly stream: StreamView | undefined;
  readonly store: ObjectStore;
  readonly writers: ExportFileWriters;
  readonly nowMs: () => number;
  readonly featureLevel: () => number;
  /** Returns false if another writer was faster, or the export is paused or deleted. */
  readonly save: (state: ExportShardState) => Promise<boolean>;
  readonly onObject: (file: FinishedFile) => void;
  readonly onGap: (gap: StoredGap) => void;
  readonly signal: AbortSignal;
}

export class ShardStep {
  readonly #parts: ShardStepParts;
  readonly #task: ShardExportTask;
  #state: ExportShardState;

  constructor(parts: ShardStepParts, task: ShardExportTask) {
    this.#parts = parts;
    this.#task = task;
    this.#state = task.state;
  }

  /** Takes one step of a task that `assess` finds due. Returns the new state, or undefined if the step was refused. */
  async take(): Promise<ExportShardState | undefined> {
    try {
      return (await this.#next()) ? this.#state : undefined;
    } catch (error) {
      if (isLogboomError(error, 'EXPORT_LOCATION_UNUSABLE') && !(await this.#isCurrent())) return undefined;
      throw error;
    }
  }

  /** To a writer with an outdated state or stream, the objects of its successor can look like those of another copy. */
  async #isCurrent(): Promise<boolean> {
    const { replica, signal } = this.#parts;
    const { position, progress } = this.#state;
    await replica.awaitLinearizable(signal);
    return this.#save(position, progress, [], progress.intent);
  }

  async #next(): Promise<boolean> {
    const { stream } = this.#parts;
    const { tableEpoch } = this.#task;
    const { position, progress } = this.#state;
    const isDeleted = stream === undefined || seqIn(stream, position) === undefined;
    const isRecovering = needsRecovery(this.#state, isDeleted ? (position?.epoch ?? 0) : stream.epoch, tableEpoch);
    if (!isDeleted && !isRecovering && (await hasGoneBack(this.#source(stream), this.#state)))
      throw twoHistories(this.#source(stream));
    // An intent from before a new epoch may have been finished long ago. Recovery checks it against the store's index.
    if (position !== undefined && progress.intent !== undefined && !isRecovering)
      return this.#resume(position, progress.intent);
    if (position !== undefined && isDeleted && !hasEnded(this.#state))
      return this.#save(position, progress, [{ epoch: position.epoch, fromSeq: position.seq }]);
    if (stream === undefined) return this.#save(position, progress);
    const seq = seqIn(stream, position) ?? 0;
    return isDeleted || isRecovering ? this.#recover(stream, seq) : this.#goOn(stream, seq);
  }

  async #goOn(stream: StreamView, seq: number): Promise<boolean> {
    const source = this.#source(stream);
    const { store, definition, signal } = source;
    const { epoch } = stream;
    const { histories, hasEntries } = await ownHistories(source, seq);
    const found = hasEntries ? await recoverPosition(store, definition.spec, histories, seq, signal) : undefined;
    if (found !== undefined && (found.seq > seq || found.intent !== undefined))
      return this.#continueAt(stream, found, this.#state.progress);
    if (seq < stream.firstSeq) return this.#skip({ epoch, seq }, stream.firstSeq);
    const lost = lostFrom(source, seq);
    if (lost?.fromSeq === seq) return this.#skip({ epoch, seq }, lost.toSeq);
    for (const history of histories.filter(({ endSeq }) => seq < endSeq)) {
      const claim = await readClaim(store, claimName(history, seq), signal);
      if (claim === undefined) return this.#writeFile(stream, history, seq);
      const { toSeq, appendMs } = claim;
      if (toSeq > history.endSeq || (await compare(source, claim)) === 'different') continue;
      const intent = { toSeq, name: objectName(definition.spec, history, { fromSeq: seq, toSeq }, appendMs) };
      return this.#continueAt(stream, { seq, intent, holes: [] }, this.#state.progress);
    }
    throw twoHistories(source);
  }

  async #writeFile(stream: StreamView, history: ShardHistory, seq: number): Promise<boolean> {
    const source = this.#source(stream);
    const { store, signal } = source;
    const built = await buildFile(source, history, seq);
    // Retention may have deleted the file's records by now, and the file is stored all the same.
    const found = await fingerprintAt(source, built.toSeq).catch((error: unknown) => {
      if (!isLogboomError(error)) throw error;
    });
    const last = { ...found, toSeq: built.toSeq, appendMs: built.lastAppendMs };
    // The next attempt looks at the claim that was faster.
    if (!(await putClaim(store, claimName(history, seq), last, signal))) return false;
    const position = { epoch: stream.epoch, seq };
    const intent = { toSeq: built.toSeq, name: built.name, bytes: built.bytes };
    const isStored = await this.#save(position, this.#withLastRecord(this.#state.progress, last), [], intent);
    if (!isStored) return false;
    return this.#upload(position, intent, built);
  }

  async #resume(position: GroupPosition, intent: ObjectIntent): Promise<boolean> {
    const { stream, store, signal } = this.#parts;
    if (await hasObject(store, intent.name, signal)) return this.#advance(position, intent);
    const hasRecords = stream?.epoch === position.epoch;
    const history = hasRecords ? historiesOf(stream).find((each) => isObjectOf(each, intent.name)) : undefined;
    const file = stream && history && (await rebuildFile(this.#source(stream), history, position.seq, intent));
    if (file !== undefined) return this.#upload(position, intent, file);
    // The whole range is abandoned. The first writer's put may still arrive, so no other object may hold a part of it.
    return intent.bytes === 0 ? this.#advance(position, intent) : this.#skip(position, intent.toSeq);
  }

  async #upload(position: GroupPosition, intent: ObjectIntent, file: FinishedFile): Promise<boolean> {
    const { store, signal } = this.#parts;
    assert(file.fromSeq === position.seq, () => `${intent.name} begins at ${file.fromSeq}, not at ${position.seq}`);
    assert(file.toSeq === intent.toSeq, () => `${intent.name} ends at ${file.toSeq}, not at ${intent.toSeq}`);
    const stored = this.#state.progress.intent?.name;
    assert(stored === intent.name, () => `${intent.name} is uploaded, and the stored intent is ${stored}`);
    const [entry, data] = file.objects;
    if (entry !== undefined) await store.putIfAbsent(entry.name, entry.parts, { signal });
    if (data !== undefined) {
      assert(data.name === intent.name, () => `${intent.name} is uploaded as ${data.name}`);
      // An export that adopts these objects knows of this one only if the entry was there when this export was deleted.
      if (!(await this.#save(position, this.#state.progress, [], intent))) return false;
      // The next step builds the file of this intent again.
      if (this.#hasNewErasure) return true;
      await store.putIfAbsent(data.name, data.parts, { signal });
      this.#parts.onObject(file);
    }
    return this.#advance(position, { ...intent, bytes: file.bytes });
  }

  get #hasNewErasure(): boolean {
    const { replica, stream } = this.#parts;
    const now = stream && replica.machine.streamById(stream.id);
    return now !== undefined && now.erasures.lastLsn !== stream?.erasures.lastLsn;
  }

  async #advance({ epoch }: GroupPosition, { toSeq, name, bytes }: ObjectIntent): Promise<boolean> {
    const { progress } = this.#state;
    const counted = {
      objects: progress.objects + 1,
      objectBytes: progress.objectBytes + (bytes ?? 0),
      lastObject: name,
    };
    const isAdvanced = await this.#save({ epoch, seq: toSeq }, bytes === 0 ? progress : { ...progress, ...counted });
    return isAdvanced;
  }

  #skip({ epoch, seq }: GroupPosition, toSeq: number): Promise<boolean> {
    return this.#save({ epoch, seq: toSeq }, this.#state.progress, [{ epoch, fromSeq: seq, toSeq }]);
  }

  async #recover(stream: StreamView, positionSeq: number): Promise<boolean> {
    const { store, signal } = this.#parts;
    const { seq: storedSeq = positionSeq, progress: stored } = withoutDeletion(this.#state, stream);
    const { definition, tableEpoch } = this.#task;
    // The position itself may be of records that the stream no longer has, so the check does not begin there.
    const { histories, foreignSeq } = await ownHistories({ ...this.#source(stream), expectsObjects: true }, 0);
    // Adopted objects are continued where they end, unless records were to be left out. What retention has deleted since is a gap.
    const lastSeq =
      this.#state.progress.tableEpoch === 0 ? await startOfLastRange(store, histories, signal) : undefined;
    const continuesLast = lastSeq !== undefined && (lastSeq > storedSeq || storedSeq <= stream.firstSeq);
    const fromSeq = Math.min(continuesLast ? lastSeq : storedSeq, foreignSeq);
    const found = await recoverPosition(store, definition.spec, histories, fromSeq, signal);
    assert(found.seq >= fromSeq, () => `the recovery of ${stream.name} goes back from ${fromSeq} to ${found.seq}`);
    const mayReport = this.#parts.featureLevel() >= thirdFeatureLevel;
    const undone = mayReport ? await findUndone(store, definition.spec, histories, signal) : [];
    const timeMs = Math.floor(this.#parts.nowMs());
    const progress = withUndone(
      stored,
      undone.map((range) => ({ ...range, timeMs })),
    );
    return this.#continueAt(stream, found, { ...progress, tableEpoch });
  }

  async #continueAt(stream: StreamView, found: RecoveredPosition, progress: ExportProgress): Promise<boolean> {
    const { epoch } = stream;
    const { seq, holes, intent } = found;
    const last = await fingerprintAt(this.#source(stream), intent?.toSeq ?? seq);
    const gaps = holes.map((hole) => ({ epoch, ...hole }));
    return this.#save({ epoch, seq }, this.#withLastRecord(progress, last), gaps, intent);
  }

  #withLastRecord(progress: ExportProgress, lastRecord: Fingerprint | undefined): ExportProgress {
    return this.#parts.featureLevel() >= sixthFeatureLevel ? { ...progress, lastRecord } : progress;
  }

  async #save(
    position: GroupPosition | undefined,
    progress: ExportProgress,
    found: readonly Omit<StoredGap, 'timeMs'>[] = [],
    intent?: ObjectIntent,
  ): Promise<boolean> {
    const gaps = found.map((gap) => ({ ...gap, timeMs: Math.floor(this.#parts.nowMs()) }));
    const state = {
      position,
      progress: { ...gaps.reduce(withGap, progress), revision: progress.revision + 1, intent },
    };
    if (!(await this.#parts.save(state))) return false;
    this.#state = state;
    for (const gap of gaps) this.#parts.onGap(gap);
    return true;
  }

  #source(stream: StreamView): OwnershipInput {
    return { ...this.#parts, stream, definition: this.#task.definition, expectsObjects: false };
  }
}
