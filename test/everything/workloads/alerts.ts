/** Rules of both kinds. The webhook must hear each incident fire and resolve, and nothing else. */
import { until } from '../../integration/support/placement.js';
import type { Run, Workload } from '../run.js';
import type { Site } from '../site.js';
import type { Orders } from './orders.js';

const incidentEveryMs = 10_000;
const rules = [
  {
    alert: 'panic',
    expr: '{topic="orders"} |= "panic" | logfmt',
    labels: { incident: '{{ $labels.incident }}' },
    keepFiringForMs: 20_000,
  },
  // A line that is not evaluated within its window is missed, so this is longer than any failover.
  { alert: 'slow', expr: 'sum by (incident) (count_over_time({topic="orders"} |= "slow" | logfmt [45s]))' },
];
const flood = { alert: 'flood', expr: 'sum by (app) (count_over_time({topic="fleet"} |= "rror" [30s])) > 1e9' };
const groups = [
  { name: 'orders', intervalMs: 5000, rules },
  // On two busy cores, a query of the fleet can take over five seconds, and a rule that falls behind raises an alert.
  { name: 'fleet', intervalMs: 20_000, rules: [flood] },
];

export async function alerts(run: Run, { owner, webhook }: Site, orders: Orders): Promise<Workload> {
  await run.persist('rules', () => owner.alerts.apply('shop', groups));
  const expected = new Set<string>();
  const heard = (): Map<string, object> =>
    new Map(
      webhook.posts
        .flatMap(({ body }) => body.alerts)
        .map((alert) => [`${alert.labels['alertname']} ${alert.labels['incident']} ${alert.status}`, alert]),
    );
  const unheard = (): string[] => {
    const notices = heard();
    return [...expected].filter((notice) => !notices.has(notice));
  };
  return {
    name: 'alerts',
    async work() {
      for (let incident = 0; await run.pause(incidentEveryMs); incident++) {
        const kind = incident % 2 === 0 ? 'panic' : 'slow';
        await orders.append(`trouble=${kind} incident=${incident}`);
        for (const status of ['firing', 'resolved']) expected.add(`${kind} ${incident} ${status}`);
        run.count('incidents');
      }
    },
    async check() {
      await until('all notices', async () => unheard().length === 0 || undefined, 120_000).catch(() => {
        for (const notice of unheard()) run.found('the webhook has not heard', notice);
      });
      for (const [notice, alert] of heard())
        if (!expected.has(notice)) run.found('a false alert', JSON.stringify(alert));
      return `${webhook.posts.length} notices of ${expected.size / 2} incidents`;
    },
  };
}
