/**
 * Compares this node's system clock with those of its peers, and gives the verdict to the `MajorityClock`. Each round
 * reads all clocks anew, so that no vote outlives the correction of its clock.
 */
import * as z from 'zod';
import { PeriodicTask } from '../../../lib/async/periodic-task.js';
import { serveJsonCall, type JsonCall } from '../peers/json-call.js';
import { dissentOf, majorityVerdict, verdictWithoutMajority } from './clock-vote.js';
import type { ClockReading, ClockVerdict, ClockVote } from './clock-vote.js';
import type { NodeId } from '../../../lib/base/ids.js';
import type { ClusterLinks } from '../peers/cluster-links.js';
import type { MemberEnvironment, MajorityClock } from './majority-clock.js';
import { isLogboomError } from '../../../lib/base/errors.js';
import type { Clock } from '../../../lib/base/ports/clock.js';

/** A clock that is in doubt is compared at every check. */
const checkEveryMs = 2000;
/** A jump is noticed without a comparison, so a confirmed clock needs one only against drift. */
const confirmEveryMs = 30_000;
/** A new leader serves after this many rounds without a response, because its partition may need no other node. */
const silentRoundsMax = 3;

export interface ClockComparisonParts {
  readonly environment: Pick<MemberEnvironment, 'clock' | 'logger'>;
  readonly links: Pick<ClusterLinks, 'peers' | 'memberCount' | 'hellos' | 'call' | 'handle'>;
  /** This is called when the clock has been outvoted, and when it no longer is. */
  readonly onChange: () => void;
}

interface Round {
  readonly members: number;
  readonly readings: ClockReading[];
  /** The hellos of the peers that have responded. They count as heard only when the round has ended. */
  readonly connections: object[];
  abstentions: number;
  callsLeft: number;
}

/** The call by which a node reads a peer's clock. See docs/formats/links.md. */
const clockMethod = {
  name: 'clock',
  request: z.undefined(),
  answer: z.object({ systemUnixMs: z.number(), majorityUnixMs: z.number().optional() }),
};

type ClockResponse = z.infer<typeof clockMethod.answer>;

/** A call outlasts its timeout if this process is stopped meanwhile, and so vague a reading would agree with any clock. */
const roundTripMsMax = 5000;

/** A node votes with its system clock. With a corrected one, a past majority would confirm itself for ever. */
function clockResponseOf({ system, verdict: { majorityOffsetMs } }: MajorityClock): ClockResponse {
  return {
    systemUnixMs: Math.round(system.wallMs()),
    majorityUnixMs: majorityOffsetMs === undefined ? undefined : Math.round(system.monotonicMs() + majorityOffsetMs),
  };
}

/** A peer abstains if its release lacks the call. The promise never rejects. */
async function readPeerClock(
  clock: Clock,
  call: () => Promise<ClockResponse>,
): Promise<ClockReading | 'abstains' | 'silent'> {
  const sentMs = clock.monotonicMs();
  try {
    const { systemUnixMs, majorityUnixMs } = await call();
    const roundTripMs = clock.monotonicMs() - sentMs;
    if (roundTripMs > roundTripMsMax) return 'silent';
    const readMs = sentMs + roundTripMs / 2;
    return {
      systemOffsetMs: systemUnixMs - readMs,
      majorityOffsetMs: majorityUnixMs === undefined ? undefined : majorityUnixMs - readMs,
      uncertaintyMs: roundTripMs / 2,
    };
  } catch (error) {
    return isLogboomError(error, 'UNIMPLEMENTED') ? 'abstains' : 'silent';
  }
}

export class ClockComparison {
  readonly #parts: ClockComparisonParts;
  readonly #checks: PeriodicTask;
  readonly #askForTime: JsonCall<undefined, ClockResponse>;
  /** The hellos of the connections over which a peer has responded. */
  readonly #heard = new WeakSet<object>();
  readonly #waiting: (() => void)[] = [];
  /** The round that has no verdict yet. */
  #round: Round | undefined;
  #comparedMs = Number.NEGATIVE_INFINITY;
  #warnedOf: 'outvoted' | 'disputed' | undefined;

  constructor(parts: ClockComparisonParts) {
    this.#parts = parts;
    const { clock } = parts.environment;
    this.#checks = new PeriodicTask(clock, checkEveryMs, () => this.#check());
    this.#askForTime = serveJsonCall(parts.links, {
      ...clockMethod,
      handle: () => {
        // The first node of a cluster to start has found nobody to ask until now.
        if (!this.#isInTouch) void this.#compare();
        return Promise.resolve(clockResponseOf(clock));
      },
    });
  }

  /** Why this node is unfit to lead; undefined unless its clock is outvoted. */
  get problem(): string | undefined {
    return this.#parts.environment.clock.verdict.isOutvoted ? "its clock differs from the majority's" : undefined;
  }

  /** Resolves after the first round. Call it when the members are known. */
  run(): Promise<void> {
    // The readings of a round in progress may date from before a suspend, so a new round replaces it.
    this.#parts.environment.clock.onJump = () => this.#beginRound();
    this.#checks.run('later');
    return this.#compare();
  }

  stop(): Promise<void> {
    this.#parts.environment.clock.onJump = () => {};
    return this.#checks.stop();
  }

  /** Resolves when the node knows as much about the time as its peers can tell it. That is usually so already. */
  async awaitCompared(): Promise<void> {
    // A round in progress may have missed the peers that have just elected this node, so it does not count below.
    if (!this.#knowsTime && this.#round !== undefined) await this.#compare();
    for (let round = 0; round < silentRoundsMax && !this.#knowsTime; round += 1) {
      await this.#compare();
      if (this.#isInTouch || this.#parts.links.hellos.size === 0) return;
    }
  }

  get #knowsTime(): boolean {
    const { isTrusted, majorityOffsetMs } = this.#parts.environment.clock.verdict;
    return (isTrusted || majorityOffsetMs !== undefined) && this.#isInTouch;
  }

  /**
   * Whether a peer has responded over a connection that is still open. A suspend can stop both clocks of a machine, and
   * then only the loss of all its connections gives it away.
   */
  get #isInTouch(): boolean {
    return [...this.#parts.links.hellos.values()].some((hello) => this.#heard.has(hello));
  }

  #check(): void {
    const { clock } = this.#parts.environment;
    const isSettled = clock.isTrusted() && !clock.verdict.isCorrected && this.#isInTouch;
    if (!isSettled || clock.monotonicMs() - this.#comparedMs >= confirmEveryMs) void this.#compare();
  }

  /** Resolves with the next verdict. */
  #compare(): Promise<void> {
    return new Promise((resolve) => {
      this.#waiting.push(resolve);
      if (this.#round === undefined) this.#beginRound();
    });
  }

  #beginRound(): void {
    const { peers, memberCount } = this.#parts.links;
    const round: Round = {
      members: memberCount,
      readings: [],
      connections: [],
      abstentions: 0,
      callsLeft: peers.length,
    };
    this.#round = round;
    // A single node is its own majority, and follows a jump without delay.
    if (peers.length === 0) this.#count(round);
    for (const nodeId of peers) void this.#ask(nodeId, round);
  }

  async #ask(nodeId: NodeId, round: Round): Promise<void> {
    const { environment, links } = this.#parts;
    const response = await readPeerClock(environment.clock, () => this.#askForTime(nodeId, undefined));
    round.callsLeft -= 1;
    if (response !== 'silent') {
      if (response === 'abstains') round.abstentions += 1;
      else round.readings.push(response);
      const hello = links.hellos.get(nodeId);
      if (hello !== undefined) round.connections.push(hello);
    }
    this.#count(round);
  }

  /** A round ends as soon as a majority agrees, so that a frozen peer delays nothing. */
  #count(round: Round): void {
    const { clock } = this.#parts.environment;
    const vote = { ...round, systemOffsetMs: clock.checkSystemOffsetMs() };
    if (round === this.#round) {
      const verdict = majorityVerdict(vote, clock.verdict);
      if (verdict === undefined && round.callsLeft > 0) return;
      this.#end(vote, verdict ?? verdictWithoutMajority(vote, clock.verdict));
    }
    for (const hello of round.connections.splice(0)) this.#heard.add(hello);
  }

  #end(vote: ClockVote, verdict: ClockVerdict): void {
    const { clock } = this.#parts.environment;
    const hasChanged = verdict.isOutvoted !== clock.verdict.isOutvoted;
    clock.follow(verdict, vote.systemOffsetMs);
    this.#round = undefined;
    this.#comparedMs = clock.monotonicMs();
    this.#logChange(vote, verdict);
    if (hasChanged) this.#parts.onChange();
    for (const resolve of this.#waiting.splice(0)) resolve();
  }

  #logChange(vote: ClockVote, verdict: ClockVerdict): void {
    const { clock, logger } = this.#parts.environment;
    const before = this.#warnedOf;
    if (verdict.isOutvoted) {
      this.#warnedOf = 'outvoted';
      if (before === 'outvoted') return;
      logger.warn("this node's clock disagrees with the majority, whose time it uses instead; correct the clock", {
        aheadMs: -clock.correctionMs(),
      });
    } else if (verdict.isTrusted) {
      this.#warnedOf = undefined;
      if (before !== undefined) logger.info("this node's clock agrees with the majority");
    } else if (before !== 'disputed' && dissentOf(vote, verdict).length > 0) {
      this.#warnedOf = 'disputed';
      logger.warn('the clocks of the nodes differ and no majority agrees, so nothing is deleted by age');
    }
  }
}
