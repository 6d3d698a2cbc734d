/** Advances this disk's mark, tells it to the peers, and keeps their marks. Each peer answers with what it has seen. */
import * as z from 'zod';
import { isLogboomError } from '../../../lib/base/errors.js';
import { encodeJson, parseObject } from '../../../lib/base/json-file.js';
import { sleep, untilNextRoundMs } from '../../../lib/base/ports/clock.js';
import { nextIdentity } from '../../../lib/base/ports/random.js';
import { advanced, covers, emptyMark, hasForked, markSchema, type DiskMark, type MarksFile } from './marks-file.js';
import type { NodeId } from '../../../lib/base/ids.js';
import type { Environment } from '../../../lib/base/ports/environment.js';
import type { PeerCallContext } from '../../../core/transport/index.js';
import type { ClusterView } from '../common/cluster-view.js';
import type { ClusterLinks } from '../peers/cluster-links.js';

const marksMethod = 'disk-marks';
const requestBytesMax = 16 * 1024;
/** Each mark costs two syncs and a call to every peer. An idle node makes none. */
const markEveryMs = 2000;
/** A node that stops waits this long for its peers to take its last mark. */
const lastMarkMs = 500;

const requestSchema = z.object({ mark: markSchema.optional(), isRolledBack: z.boolean() });
const answerSchema = requestSchema.extend({ seen: markSchema, tableVersion: z.int() });

type PeerRequest = z.infer<typeof requestSchema>;
export type PeerAnswer = z.infer<typeof answerSchema>;

const olderRelease: PeerAnswer = { seen: emptyMark, tableVersion: 0, isRolledBack: false };

export interface MarkExchangeParts {
  readonly environment: Pick<Environment, 'clock' | 'random'>;
  readonly file: MarksFile;
  readonly view: Pick<ClusterView, 'state'>;
  readonly links: Pick<ClusterLinks, 'peers' | 'hellos' | 'call' | 'handle'>;
  readonly onAnswer: (nodeId: NodeId, answer: PeerAnswer) => void;
  readonly signal: AbortSignal;
}

export class MarkExchange {
  readonly #parts: MarkExchangeParts;
  readonly #answers = new Map<NodeId, PeerAnswer>();
  readonly #asking = new Map<NodeId, Promise<void>>();
  /** Whether a mark was made since the last round, and whether the node has taken part after that. */
  #hasMarked = false;
  #hasTakenPart = false;
  #hasSeenFork = false;
  #token = 0;
  #needsNewRun = true;
  #isDue = false;
  #rounds: Promise<void> | undefined;

  constructor(parts: MarkExchangeParts) {
    this.#parts = parts;
    parts.links.handle(marksMethod, {
      kind: 'unary',
      access: 'members',
      requestBytesMax,
      handle: async (request, { hello }) => encodeJson(this.#answer(hello, requestSchema.parse(parseObject(request)))),
    });
  }

  /** Whether a peer has gone on from an older state than this node had seen of it. */
  get hasSeenFork(): boolean {
    return this.#hasSeenFork;
  }

  /** Returns undefined if the peer has not answered on its current connection. */
  answerOf(nodeId: NodeId): PeerAnswer | undefined {
    return this.#answers.get(nodeId);
  }

  /** A virtual machine that is put back with its memory has no restart. It only finds its connections broken. */
  onDisconnected(nodeId: NodeId): void {
    if (this.#answers.delete(nodeId)) this.#needsNewRun = true;
  }

  /** Call it for each message that may make this node vote or store entries. */
  onTakingPart(): void {
    if (this.#needsNewRun) this.#token = nextIdentity(this.#parts.environment.random);
    this.#needsNewRun = false;
    if (this.#hasMarked || this.#parts.signal.aborted) this.#hasTakenPart = true;
    else void this.#mark();
  }

  /** Resolves when each peer has answered or has failed to. */
  async askAll(): Promise<void> {
    await Promise.all(this.#parts.links.peers.map((nodeId) => this.ask(nodeId)));
  }

  ask(nodeId: NodeId): Promise<void> {
    const asking = this.#asking.get(nodeId) ?? this.#ask(nodeId).finally(() => this.#asking.delete(nodeId));
    this.#asking.set(nodeId, asking);
    return asking;
  }

  /** Tells the peers a last mark. Call it after the signal has aborted and the replicas have stopped. */
  async stop(): Promise<void> {
    const { environment, file } = this.#parts;
    await this.#rounds;
    if (this.#hasTakenPart) this.#advance();
    await file.save();
    if (!this.#hasMarked) return;
    const told = new AbortController();
    void Promise.all([...this.#answers.keys()].map((nodeId) => this.#ask(nodeId))).then(() => told.abort());
    await sleep(environment.clock, lastMarkMs, told.signal);
  }

  async #ask(nodeId: NodeId): Promise<void> {
    const { file, links, onAnswer, signal } = this.#parts;
    const mark = file.synced;
    const isRolledBack = file.content.rollback !== undefined;
    let answer = olderRelease;
    try {
      answer = answerSchema.parse(
        parseObject(await links.call(nodeId, marksMethod, encodeJson({ mark, isRolledBack }))),
      );
    } catch (error) {
      if (!isLogboomError(error)) throw error;
      if (error.reason !== 'UNIMPLEMENTED') return;
    }
    if (signal.aborted) return;
    this.#lookForFork(answer, this.#seenOf(nodeId, links.hellos.get(nodeId)?.incarnation));
    onAnswer(nodeId, answer);
    this.#answers.set(nodeId, answer);
    if (file.synced !== mark) await this.#ask(nodeId);
  }

  /** The answer waits for no write, so that a peer with a hung disk holds nobody up. */
  #answer({ nodeId, incarnation }: PeerCallContext['hello'], request: PeerRequest): PeerAnswer {
    const { mark } = request;
    const { file, view, signal } = this.#parts;
    const { peers, rollback } = file.content;
    const seen = this.#seenOf(nodeId, incarnation);
    this.#lookForFork(request, seen);
    if (mark !== undefined && covers(mark, seen) && !covers(seen, mark) && !signal.aborted) {
      file.change({ peers: { ...peers, [`${nodeId}`]: { incarnation, mark } } });
      this.#schedule();
      // A backup is often taken while the node is stopped, so the first mark of a run matters most.
      if (mark.runs.at(-1)?.token !== seen.runs.at(-1)?.token) void file.save();
    }
    if (nodeId !== undefined && !this.#answers.has(nodeId)) void this.ask(nodeId);
    return {
      mark: file.content.own,
      seen,
      tableVersion: view.state?.tableVersion ?? 0,
      isRolledBack: rollback !== undefined,
    };
  }

  #seenOf(nodeId: NodeId | undefined, incarnation: string | undefined): DiskMark {
    const known = this.#parts.file.content.peers[`${nodeId}`];
    return known !== undefined && known.incarnation === incarnation ? known.mark : emptyMark;
  }

  #lookForFork({ mark, isRolledBack }: PeerRequest, seen: DiskMark): void {
    if (mark === undefined || isRolledBack || mark.epoch < seen.epoch) return;
    // A peer that has accepted its rollback has a higher epoch, and has forgotten just as much.
    const comparable = { ...mark, epoch: seen.epoch };
    if (!covers(comparable, seen) && hasForked(comparable, seen)) this.#hasSeenFork = true;
  }

  async #mark(): Promise<void> {
    this.#advance();
    this.#schedule();
    await this.#parts.file.save();
    void this.askAll();
  }

  #advance(): void {
    const { file } = this.#parts;
    this.#hasMarked = true;
    this.#hasTakenPart = false;
    file.change({ own: advanced(file.content.own, this.#token) });
  }

  #schedule(): void {
    this.#isDue = true;
    this.#rounds ??= this.#repeat();
  }

  /** Rounds follow each other only while there is something new. */
  async #repeat(): Promise<void> {
    const { environment, file, signal } = this.#parts;
    const { clock } = environment;
    while (this.#isDue) {
      await sleep(clock, untilNextRoundMs(clock, markEveryMs), signal);
      if (signal.aborted) return;
      this.#isDue = false;
      this.#hasMarked = false;
      await (this.#hasTakenPart ? this.#mark() : file.save());
    }
    this.#rounds = undefined;
  }
}
