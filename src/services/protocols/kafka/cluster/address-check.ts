/**
 * Watches whether this node's advertised address leads to another cluster. Kafka's requests name no cluster, so clients
 * would write there. Many right addresses cannot be reached from the node itself, so only an answer counts.
 */
import { ifInTime } from '../../../../lib/async/if-in-time.js';
import { PeriodicTask } from '../../../../lib/async/periodic-task.js';
import type { Clock } from '../../../../lib/base/ports/clock.js';
import { digestOf, refusesCertificate } from './address-probe.js';

export interface AddressCheckParts {
  readonly clock: Clock;
  /** Returns '' until the cluster is formed. */
  readonly clusterId: () => string;
  readonly probe: (signal: AbortSignal) => Promise<string | undefined>;
  /** Runs after each probe. */
  readonly onVerdict: (isForeign: boolean) => void;
}

const everyMs = 10_000;
const freshMs = 1000;
const slowMs = 500;
const timeoutMs = 3000;
const unformed = digestOf('');

export class AddressCheck {
  readonly #parts: AddressCheckParts;
  readonly #rounds: PeriodicTask;
  readonly #stopping = new AbortController();
  /** This is the last cluster that answered. It stays while the address is silent, because that cluster may only be restarting. */
  #found: string | undefined;
  #probedMs = -Infinity;
  #isSlow = false;
  #probing: Promise<void> | undefined;

  constructor(parts: AddressCheckParts) {
    this.#parts = parts;
    this.#rounds = new PeriodicTask(parts.clock, everyMs, () => this.refresh());
  }

  run(): void {
    this.#rounds.run();
  }

  stop(): void {
    this.#stopping.abort();
    void this.#rounds.stop();
  }

  /** Renews an old verdict. It does not wait for an address that was slow before, which would hold up every client. */
  async refresh(): Promise<void> {
    if (this.#parts.clock.monotonicMs() - this.#probedMs < freshMs || this.#stopping.signal.aborted) return;
    this.#probing ??= this.#probe().finally(() => (this.#probing = undefined));
    if (!this.#isSlow) await this.#probing;
  }

  async #probe(): Promise<void> {
    const { clock, clusterId, probe, onVerdict } = this.#parts;
    const { signal } = this.#stopping;
    const ask = async (limit: AbortSignal): Promise<{ digest: string | undefined }> => ({ digest: await probe(limit) });
    const startedMs = clock.monotonicMs();
    // This rejects only on a stop.
    const answer = await ifInTime(clock, { ms: timeoutMs, signal }, ask).catch(() => undefined);
    if (signal.aborted) return;
    this.#probedMs = clock.monotonicMs();
    this.#isSlow = this.#probedMs - startedMs >= slowMs;
    if (answer?.digest === refusesCertificate) {
      // That listener is probably this node's own, and would report a refused client after every probe.
      if (this.#found === undefined) this.stop();
    } else if (answer?.digest !== undefined && answer.digest !== unformed) this.#found = answer.digest;
    onVerdict(this.#found !== undefined && this.#found !== digestOf(clusterId()));
  }
}
