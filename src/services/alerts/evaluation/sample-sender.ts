/** Moves samples from the table to their topic, and from a checkpoint in the topic to the destination. */
import { orAborted } from '../../../lib/async/abort.js';
import { jitteredBackoffMs } from '../../../lib/async/backoff.js';
import { sampleTopic } from '../../../lib/base/shards.js';
import type { RecordIds } from '../../../server/api/index.js';
import { bytesOfLabels } from '../common/labels.js';
import type { MetricSample, SampleDestination } from '../common/ports.js';
import { problemOf } from '../common/problems.js';
import type { AlertEntries, AlertsState } from '../state/entries.js';
import { recordingKeys, type Recordings, type SampleRecord, type SendCheckpoint } from '../state/recordings.js';
import { change, nowMsOf, type SamplePage, type TermParts } from './parts.js';

/** A request of this size takes no further record. It is encoded on the thread that runs consensus. */
const enough = { samples: 1000, labelBytes: 256 * 1024 };
const appendedAtOnce = 500;
const retry = { minMs: 250, maxMs: 15_000 };
/** A loss is reported for this long. */
const lossMs = 15 * 60_000;
const causes = {
  expired: `they left ${sampleTopic} before they were sent`,
  dropped: 'their series were erased, or too many ended series were waiting',
};

type Progress = Omit<SendCheckpoint, 'loss'>;
type Outcomes = Partial<Record<'sent' | 'refused' | 'expired' | 'dropped', number>>;

/**
 * Takes the next request out of `page`, or else the gap before it. A request has one sample of a series at most, because
 * Prometheus accepts a repeat only of a series' newest sample.
 */
function nextRequest(
  { entries: { recordings }, epoch }: AlertsState,
  page: SamplePage,
  fromSeq: number,
): { samples: MetricSample[]; progress: Progress; outcomes: Outcomes } {
  const { fork } = recordings.countIn(epoch);
  const samples: MetricSample[] = [];
  const ids: Set<number> = new Set();
  let { next } = recordings.checkpoint;
  let seq = fromSeq;
  let expired = 0;
  for (
    let bytes = 0;
    seq < page.seq + page.records.length && ids.size < enough.samples && bytes < enough.labelBytes;
    seq++
  ) {
    const record = page.records[seq - page.seq];
    // The topic gets a record at least once, and after a restore it may be ahead of the table.
    if (record === undefined || record.first < next || (record.epoch !== epoch && record.first >= fork)) continue;
    if (ids.size === 0) expired = record.first - next;
    if (record.first > next || record.samples.some(([id]) => ids.has(id))) break;
    for (const [id, value] of record.samples) {
      const labels = recordings.series.get(id)?.labels;
      if (labels) samples.push({ labels, timeMs: record.timeMs, value: value === null ? 'stale' : Number(value) });
      ids.add(id);
      bytes += bytesOfLabels(labels ?? {});
    }
    next += record.samples.length;
  }
  const progress = { next: next + expired, epoch: page.epoch, seq };
  return { samples, progress, outcomes: { expired, dropped: ids.size - samples.length } };
}

export class SampleSender {
  readonly #parts: TermParts;
  readonly #problems: { topic?: string | undefined; destination?: string | undefined } = {};
  #failures = 0;
  #retryMs = 0;

  constructor(parts: TermParts) {
    this.#parts = parts;
  }

  /** Says why samples do not get on, if the last attempt failed. */
  get problem(): string | undefined {
    return this.#problems.topic ?? this.#problems.destination;
  }

  recentLoss({ checkpoint: { loss } }: Recordings): SendCheckpoint['loss'] {
    return loss !== undefined && Math.abs(nowMsOf(this.#parts) - loss.atMs) < lossMs ? loss : undefined;
  }

  /** Appends oldest first, so the first copies of the records are in order, whichever nodes believe that they lead. */
  async append({ recordings }: AlertEntries, epoch: number): Promise<void> {
    const waiting = [...recordings.outbox.values()].sort((a, b) => a.first - b.first).slice(0, appendedAtOnce);
    const [oldest] = waiting;
    if (oldest === undefined) return;
    // The ids come from the table, so that the next leader has the same. A receipt vouches only for the records of its own sender.
    const end = waiting.findIndex(({ sender }) => sender !== oldest.sender);
    const records = end === -1 ? waiting : waiting.slice(0, end);
    const id = { sender: oldest.sender ?? epoch, slot: 0, oldestOpen: 0, sentMs: nowMsOf(this.#parts), isRetry: false };
    const ids: RecordIds = (index) => ({ ...id, number: (records[index] as SampleRecord).first });
    await this.#parts.samples.append(records, ids, this.#parts.signal).catch((error: unknown) => {
      this.#problems.topic = `${sampleTopic} cannot be written: ${problemOf(error)}`;
      throw error;
    });
    this.#problems.topic = undefined;
    await change(this.#parts, (draft) => {
      for (const { first } of records) draft.set(recordingKeys.record(first), undefined);
    });
  }

  /** Sends one page of the topic. */
  async send({ recordings }: AlertEntries): Promise<void> {
    const { destination, environment, metrics, signal } = this.#parts;
    if (recordings.unsent === 0) this.#problems.destination = undefined;
    if (destination === undefined || recordings.checkpoint.next >= recordings.appendedNumber) return;
    if (environment.clock.monotonicMs() < this.#retryMs) return;
    try {
      await this.#sendPage(destination, recordings);
    } catch (error) {
      this.#parts.stopIfBroken(error);
      signal.throwIfAborted();
      if (this.#failures === 0) environment.logger.warn('samples cannot be sent', { detail: problemOf(error) });
      this.#problems.destination = `remote write fails: ${problemOf(error)}`;
      this.#retryMs = environment.clock.monotonicMs() + jitteredBackoffMs(retry, ++this.#failures, environment.random);
      metrics.sendFailures.add(1);
    }
  }

  async #sendPage(destination: SampleDestination, { checkpoint, appendedNumber }: Recordings): Promise<void> {
    const { table, samples: topic, signal } = this.#parts;
    const page = await topic.read(checkpoint, signal);
    if (page.records.length === 0) {
      const progress = { next: appendedNumber, epoch: page.epoch, seq: page.seq };
      return this.#advance(checkpoint, progress, { expired: appendedNumber - checkpoint.next });
    }
    for (let { seq } = page; seq < page.seq + page.records.length;) {
      // The table is read after the page, so it knows the page's series. A deposed node stops here.
      const state = await table.read(signal);
      const from = state.entries.recordings.checkpoint;
      const { samples, progress, outcomes } = nextRequest(state, page, seq);
      const refusal = samples.length === 0 ? undefined : await orAborted(destination.send(samples, signal), signal);
      if (samples.length > 0) [this.#failures, this.#problems.destination] = [0, undefined];
      const refused = refusal?.count ?? 0;
      await this.#advance(from, progress, { ...outcomes, refused, sent: samples.length - refused }, refusal?.cause);
      ({ seq } = progress);
    }
  }

  async #advance(from: Progress, progress: Progress, outcomes: Outcomes, refusal?: string): Promise<void> {
    const { refused = 0, expired = 0, dropped = 0 } = outcomes;
    const lost = refused + expired + dropped;
    const cause = refusal ?? causes[expired > 0 ? 'expired' : 'dropped'];
    await change(this.#parts, (draft) => {
      const { recordings } = draft.entries;
      if (recordings.checkpoint.next !== from.next) throw new Error('the checkpoint has moved meanwhile');
      const before = this.recentLoss(recordings);
      const loss = lost === 0 ? before : { atMs: draft.nowMs, count: (before?.count ?? 0) + lost, cause };
      draft.set(recordingKeys.checkpoint, { ...progress, loss });
    });
    for (const [outcome, count] of Object.entries(outcomes)) this.#parts.metrics.samples.add(count, { outcome });
  }
}
