/** What the processes around a consumer group, an export or alerts have in common. */
import { isLogboomError } from '../../src/lib/base/errors.js';
import { noLogger } from '../../src/lib/base/ports/logger.js';
import { Credentials } from '../../src/client/common/credentials.js';
import { defaultRetry } from '../../src/client/common/retry.js';
import { isClientError } from '../../src/client/index.js';
import { Connection } from '../../src/client/routing/connection.js';
import { isOfFaults } from './applications.js';
import { processOn, type ClientProcess } from './client-machine.js';
import type { RandomStream } from '../engine/random.js';
import { clientAddressOf } from '../network/addresses.js';
import type { CallWatcher } from '../network/grpc.js';
import type { Cluster } from '../nodes/cluster.js';

export interface ActorPlace {
  readonly cluster: Cluster;
  /** Of its machine. */
  readonly id: number;
  /** False from the end of the faults on. */
  readonly isRunning: () => boolean;
}

/** The longest that one that sleeps does not notice that it is to end. */
const sliceMs = 1000;

export abstract class Actor {
  readonly name: string;
  protected readonly cluster: Cluster;
  protected readonly id: number;
  protected readonly random: RandomStream;
  protected readonly isRunning: () => boolean;
  readonly #watch: CallWatcher | undefined;

  constructor({ cluster, id, isRunning }: ActorPlace, workload: string, kind: string, watch?: CallWatcher) {
    this.name = `${kind} ${id}`;
    this.cluster = cluster;
    this.#watch = watch;
    this.id = id;
    this.random = cluster.random(`${workload} ${this.name}`);
    this.isRunning = isRunning;
  }

  protected startProcess(): ClientProcess {
    return processOn(this.cluster, this.id, this.random, {
      name: this.name,
      ...(this.#watch && { watch: this.#watch }),
    });
  }

  /** For calls that the client library would not make. They go to any node, which passes them on. */
  protected connect({ ports }: ClientProcess): Connection {
    const addresses = this.random.shuffled(this.cluster.nodes).map(({ id }) => clientAddressOf(id));
    const credentials = new Credentials({}, addresses, () => ports.clock.monotonicMs());
    const { random } = ports;
    return new Connection({
      addresses,
      credentials,
      deadlineMs: 5000,
      retry: defaultRetry,
      logger: noLogger,
      random,
      ports,
    });
  }

  /** Answers whether the work succeeded. An error that no fault explains ends the run. */
  protected async attempt(work: () => Promise<unknown>): Promise<boolean> {
    try {
      await work();
      return true;
    } catch (error) {
      if (!this.isExpected(error)) this.broken(error instanceof Error ? (error.stack ?? error.message) : String(error));
      await this.cluster.world.sleep(this.random.between(50, 500));
      return false;
    }
  }

  protected isExpected(error: unknown): boolean {
    if (isLogboomError(error, 'DATA_CORRUPT')) return this.cluster.hasDamage;
    // A node that has just started may not know the cluster's level yet.
    if (isLogboomError(error, 'FEATURE_LEVEL_UNSUPPORTED')) return true;
    return isClientError(error, 'OUTCOME_UNKNOWN') || isOfFaults(error);
  }

  protected broken(what: string): void {
    this.cluster.verdict.broken('clients-are-answered-as-documented', `${this.name}: ${what}`);
  }

  protected sleep(delayMs: number): Promise<void> {
    return this.cluster.world.sleepWhile(this.isRunning, delayMs, sliceMs);
  }
}
