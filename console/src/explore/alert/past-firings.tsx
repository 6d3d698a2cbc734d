/** When a rule would have fired. */
import type { JSX } from 'preact';
import { useState } from 'preact/hooks';
import { valueText } from '../../alerts/alert-card.js';
import { linesHrefOf, type Alert, type RuleGroup, type RuleStatus } from '../../alerts/alerts.js';
import { api, pause } from '../../lib/api.js';
import { counted, formatDuration, formatTime } from '../../lib/format.js';
import { useLoad } from '../../lib/use-load.js';
import { ErrorNotice, Notice, Spinner } from '../../ui/states.js';
import { Text } from '../../ui/text.js';

interface Tested {
  readonly firings: readonly Alert[];
  readonly total: number;
  readonly kind: RuleStatus['kind'];
  readonly warnings: readonly string[];
}

const hourMs = 3_600_000;
const spans = [
  [hourMs, 'in the last hour'],
  [24 * hourMs, 'in the last 24 hours'],
  [7 * 24 * hourMs, 'in the last 7 days'],
] as const;
/** A threshold is typed digit by digit. */
const typingMs = 300;
const shownMax = 20;

interface PastFiringsProps {
  /** A tenant's namespace limits the topics. */
  readonly namespace: string | undefined;
  readonly group: RuleGroup;
}

export function PastFirings({ namespace, group }: PastFiringsProps): JSX.Element {
  const [spanMs, setSpanMs] = useState(24 * hourMs);
  const { data, error, isLoading, reload } = useLoad(
    async (signal) => {
      await pause(typingMs, signal);
      const json = { namespace, group, start_unix_ms: Date.now() - spanMs };
      return api<Tested>('/v1/rules/test', { json, signal });
    },
    [group, spanMs],
  );
  return (
    <section class="stack past-firings" aria-label="Past firings">
      <div class="row wrap">
        {isLoading && <Spinner label="Looking for past firings" />}
        {data !== undefined && (
          <h3>
            {data.total === 0
              ? 'It would not have fired'
              : `It would have fired ${data.total === 1 ? 'once' : counted(data.total, 'time')}`}
          </h3>
        )}
        <select
          aria-label="Time to test"
          value={spanMs}
          onChange={(event) => setSpanMs(Number(event.currentTarget.value))}
        >
          {spans.map(([ms, name]) => (
            <option key={ms} value={ms}>
              {name}
            </option>
          ))}
        </select>
      </div>
      {error !== undefined && <ErrorNotice error={error} onRetry={reload} />}
      {data?.warnings.map((warning) => (
        <Notice key={warning} tone="warn">
          <Text value={warning} />
        </Notice>
      ))}
      {data !== undefined && data.total > 0 && (
        <ul class="card">
          {data.firings
            .slice(-shownMax)
            .reverse()
            .map((firing, at) => (
              <Firing key={at} firing={firing} kind={data.kind} />
            ))}
          {data.total > shownMax && <li class="muted">and {counted(data.total - shownMax, 'earlier one')}</li>}
        </ul>
      )}
    </section>
  );
}

function Firing({ firing, kind }: { readonly firing: Alert; readonly kind: Tested['kind'] }): JSX.Element {
  const { fired_unix_ms: firedMs, resolved_unix_ms: resolvedMs } = firing;
  const labels = Object.entries(firing.labels).flatMap(([name, value]) =>
    name === 'alertname' ? [] : `${name}=${value}`,
  );
  const href = linesHrefOf(firing);
  const length = resolvedMs === 0 ? 'until now' : `for ${formatDuration(resolvedMs - firedMs)}`;
  return (
    <li>
      {href === undefined ? (
        formatTime(firedMs)
      ) : (
        // In another tab, so that the form is not lost. Only a tab with an opener inherits the token.
        <a href={href} target="_blank" rel="opener">
          {formatTime(firedMs)}
        </a>
      )}{' '}
      <span class="muted">
        <Text value={[length, valueText(firing, kind), ...labels].join(' · ')} max={200} />
      </span>
      <div class="mono ellipsis faint">
        <Text value={firing.samples.at(-1)?.line ?? ''} max={200} />
      </div>
    </li>
  );
}
