/** The demo's dashboard and alert rule. A second run keeps the user's changes to them, but silences the rule again. */
import type { LogboomClient, RuleGroup, SavedView } from '../../client/index.js';
import { isLogboomError } from '../../lib/base/errors.js';
import { dayMs } from '../../lib/base/units.js';
import type { CommandContext } from '../common/context.js';
import { demoTopics } from './shop.js';

const { web, shop } = demoTopics;

const dashboard: SavedView = {
  kind: 'dashboard',
  name: 'Demo shop',
  description: 'The made-up web shop of logboom demo. Its payments fail for 3 minutes of every 25.',
  panels: [
    { title: 'Orders', show: 'count', topic: shop, query: '"order placed"' },
    { title: 'Failed payments', show: 'count', topic: shop, query: '"charge failed"' },
    { title: 'Requests', topic: web },
    {
      title: 'Failed requests in 5 minutes',
      query: `sum by (status) (count_over_time({topic="${web}"} | status >= 400 [5m]))`,
    },
    { title: 'Response time in ms', topic: web, graph: 'duration_ms' },
    { title: 'Latest errors', show: 'list', topic: shop, query: 'level:error' },
  ],
};

const subject = { namespace: 'logboom-demo', group: 'shop', rule: 'DemoPaymentsFailing' };

const group: RuleGroup = {
  name: subject.group,
  rules: [
    {
      alert: subject.rule,
      expr: `sum by (service) (count_over_time({topic="${shop}"} |= "charge failed" [25m])) > 50`,
      // The alert is pending at first, so it cannot be sent before the silence is stored.
      forMs: 60_000,
      annotations: { summary: '{{ $value }} made-up payments have failed in 25 minutes' },
    },
  ],
};

async function addDashboard({ views }: LogboomClient, signal: AbortSignal): Promise<void> {
  await views.apply([dashboard], { signal }).catch((error: unknown) => {
    if (!isLogboomError(error, 'VIEW_CONFLICT')) throw error;
  });
}

/** Receivers such as an Alertmanager get the alerts of all rules, so only a silence keeps made-up ones from paging somebody. */
async function addRule({ alerts }: LogboomClient, signal: AbortSignal): Promise<void> {
  const { namespace } = subject;
  const { groups } = await alerts.rules({ namespace, signal });
  const isNew = groups.length === 0;
  // From here on, Ctrl-C must not leave the rule without its silence.
  if (isNew) await alerts.apply(namespace, [group]);
  await alerts.silence(subject, 365 * dayMs).catch(async (error: unknown) => {
    if (isNew) await alerts.delete(namespace);
    throw error;
  });
}

/** A token that may only write the demo's topics still gets its logs, and a note on what is left out. */
export async function addExtras(client: LogboomClient, context: CommandContext): Promise<void> {
  const extras = [
    [`the dashboard "${dashboard.name}"`, addDashboard],
    [`the silenced alert rule ${subject.rule}`, addRule],
  ] as const;
  for (const [what, add] of extras) {
    try {
      await add(client, context.signal);
      context.note(`the console has ${what}`);
    } catch (error) {
      if (!isLogboomError(error) || context.signal.aborted) throw error;
      context.note(`could not set up ${what}: ${error.message}`);
    }
  }
}
