/** A recording rule counts the orders. Its samples must arrive in order, without a gap, and with the ledger's counts. */
import { until } from '../../integration/support/placement.js';
import type { AuditedTopic } from '../audited-topic.js';
import type { Run, Workload } from '../run.js';
import type { Site } from '../site.js';

const intervalMs = 5000;
/** A sample is never corrected, so an append must be committed within this time. */
const queryOffsetMs = 15_000;
/** The filter leaves out what the erasure takes. */
const expr = `sum(count_over_time({topic="orders"} != "password" [${intervalMs}ms])) or vector(0)`;

export async function recording(run: Run, { owner, remoteWrite }: Site, { ledger }: AuditedTopic): Promise<Workload> {
  const group = { name: 'sales', intervalMs, queryOffsetMs, rules: [{ record: 'shop:orders', expr }] };
  await run.persist('rules', () => owner.alerts.apply('figures', [group]));
  const { samples } = remoteWrite;
  const appliedMs = Date.now();
  let endedMs = Infinity;
  const ordersAt = (timeMs: number): number =>
    ledger.retained
      .map(({ shard }) => ledger.appendedBetween(shard, timeMs - intervalMs + 1, timeMs + 1))
      .reduce((sum, range) => sum + (ledger.totalsOf(range, Infinity)?.records ?? NaN), 0);
  return {
    name: 'recording rule',
    async work() {
      while (await run.pause(intervalMs)) run.count('samples', samples.length - (run.done.get('samples') ?? 0));
      endedMs = Date.now();
      run.requireLately('samples');
    },
    async check() {
      await until('the last sample', async () => samples.find(({ timeMs }) => timeMs >= endedMs));
      if (samples[0]!.timeMs > appliedMs) run.found('samples are missing', `the first is at ${samples[0]!.timeMs}`);
      for (const [at, { timeMs, value }] of samples.entries()) {
        // A new leader may repeat the last request.
        const stepMs = timeMs - (samples[at - 1]?.timeMs ?? timeMs);
        if (stepMs !== 0 && stepMs !== intervalMs)
          run.found('samples are missing or out of order', `${timeMs} comes ${stepMs} ms after the one before`);
        if (value !== ordersAt(timeMs)) run.found('a wrong sample', `${value} at ${timeMs}, not ${ordersAt(timeMs)}`);
      }
      return `${samples.length} samples of ${samples.reduce((sum, { value }) => sum + value, 0)} orders`;
    },
  };
}
