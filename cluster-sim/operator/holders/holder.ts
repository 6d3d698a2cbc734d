/** A machine whose processes outlive a cluster. They then connect to the cluster that has taken its place. */
import { isLogboomError } from '../../../src/lib/base/errors.js';
import { Actor } from '../../clients/actor.js';
import { processOn, type ClientProcess } from '../../clients/client-machine.js';
import type { SocketEnd, Sockets } from '../../network/sockets.js';
import type { Holdings } from './holdings.js';

export interface Life extends ClientProcess {
  readonly beganAtMs: number;
}

export abstract class Holder extends Actor {
  /** Returns the holdings of the cluster that the addresses lead to now. */
  protected readonly at: () => Holdings;
  readonly #kind: string;
  #life: Life | undefined;
  #isKilled = false;

  constructor(at: () => Holdings, id: number, kind: string) {
    super({ cluster: at().operator.cluster, id, isRunning: () => true }, 'holders', kind);
    this.at = at;
    this.#kind = kind;
  }

  /** Starts a new process whenever the last one has stopped. */
  async run(): Promise<void> {
    while (!this.#isKilled) {
      const life = (this.#life = this.start());
      await this.attempt(() =>
        this.hold(life).catch((error: unknown) => {
          if (!this.wentBack(life, error)) throw error;
          this.at().operator.cluster.note(0, `${this.name} stops: ${String(error)}`);
          this.cluster.count(`${this.#kind}s that stopped for a lost history`);
        }),
      );
      await life.client.close().catch(() => {});
    }
  }

  /** The clock of its process never resumes. */
  kill(): void {
    this.#life?.clock.pause();
    this.#isKilled = true;
  }

  protected abstract hold(life: Life): Promise<void>;

  protected start(): Life {
    const process = processOn(this.at().operator.cluster, this.id, this.random, {
      name: this.name,
      sockets: { connect: this.#connect },
    });
    return { ...process, beganAtMs: this.cluster.world.nowMs };
  }

  /** A holder may stop only with an error that names the cause, and only if there was such a cause. */
  protected wentBack({ beganAtMs }: Life, error: unknown): boolean {
    const namesCause = isLogboomError(error, 'STREAM_EPOCH_MISMATCH') || isLogboomError(error, 'SEQ_BEYOND_END');
    return namesCause && this.at().mayHaveGoneBackSince(beganAtMs);
  }

  protected override isExpected(error: unknown): boolean {
    return !isLogboomError(error, 'DATA_CORRUPT') && super.isExpected(error);
  }

  /** A machine that is off for good never answers, but the one that has taken its address resets the connections to it. */
  readonly #connect: Sockets['connect'] = (from, to, onAnswer) => {
    const { cluster } = this.at().operator;
    let connection: SocketEnd | 'awaited' | undefined = 'awaited';
    const answer: typeof onAnswer = (end) => {
      if (connection === 'awaited') onAnswer((connection = end));
    };
    const watch = (): void => {
      if (connection === undefined || (connection !== 'awaited' && connection.isOver)) return;
      if (this.at().operator.cluster === cluster) cluster.world.after(1000, watch);
      else if (connection === 'awaited') from.inProcess(() => answer(undefined));
      else connection.closed();
    };
    if (this.at().isReachable) cluster.sockets.connect(from, to, answer);
    else cluster.world.after(1, () => from.inProcess(() => answer(undefined)));
    watch();
  };
}
