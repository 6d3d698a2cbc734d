/** The loss ledger (docs/send/agent-guarantees.md): an ordinary topic, which is read with queries. */
import type { JSX } from 'preact';
import { api, asApiError } from '../lib/api.js';
import { counted, formatBytes, formatCount, formatTime } from '../lib/format.js';
import { hrefOf } from '../lib/router.js';
import { useLoad } from '../lib/use-load.js';
import { Badge, Card } from '../ui/layout.js';
import { Await, Notice } from '../ui/states.js';
import { none, Table, type Column } from '../ui/table.js';
import { Text } from '../ui/text.js';

const topic = 'logboom.losses';
const selector = `{topic="${topic}"}`;
const newestCount = 10;

/** With these causes the record is stored, and marked. */
const markedCauses = ['cut', 'unparsed', 'repeated'];

type Labels = Readonly<Record<string, string | undefined>>;

interface Answer {
  readonly hits?: readonly { readonly time: string; readonly labels: Labels; readonly parsed?: Labels }[];
  readonly series?: readonly { readonly labels: Labels; readonly values: readonly number[] }[];
  readonly gaps: readonly unknown[];
}

type Entry = NonNullable<Answer['hits']>[number];

interface Ledger {
  readonly totals: readonly { readonly cause: string; readonly count: number; readonly bytes: number }[];
  readonly newest: readonly Entry[];
  readonly hasGaps: boolean;
}

async function loadLedger(signal: AbortSignal): Promise<Ledger> {
  const ask = (query: string, more = {}): Promise<Answer> =>
    api<Answer>('/v1/query', { params: { topic, query, ...more }, signal });
  const sum = (field: string): Promise<Answer> =>
    ask(`sum by (cause) (sum_over_time(${selector} | json ${field} | unwrap ${field} | __error__="" [24h]))`);
  try {
    const entries = await ask(`${selector} | json`, { since: '24h', reverse: true, limit: newestCount });
    const newest = entries.hits ?? [];
    if (newest.length === 0) return { totals: [], newest, hasGaps: entries.gaps.length > 0 };
    const [counts, bytes] = await Promise.all([sum('count'), sum('bytes')]);
    const totals = (counts.series ?? []).map(({ labels: { cause = '' }, values: [count = 0] }) => ({
      cause,
      count,
      bytes: bytes.series?.find(({ labels }) => labels['cause'] === cause)?.values[0] ?? 0,
    }));
    return { totals, newest, hasGaps: [entries, counts, bytes].some(({ gaps }) => gaps.length > 0) };
  } catch (error) {
    // The first loss creates the topic.
    if (asApiError(error).reason === 'STREAM_NOT_FOUND') return { totals: [], newest: [], hasGaps: false };
    throw error;
  }
}

function Cause({ cause }: { readonly cause: string }): JSX.Element {
  return (
    <Badge tone={markedCauses.includes(cause) ? 'warn' : 'bad'}>
      <Text value={cause} max={40} />
    </Badge>
  );
}

const amount = (text: string | undefined, format: (value: number) => string): JSX.Element | string =>
  Number.isFinite(Number(text)) ? format(Number(text)) : none;

const columns: Column<Entry>[] = [
  { title: 'Time', class: 'nowrap wide-only', cell: ({ time }) => formatTime(Date.parse(time)) },
  { title: 'Cause', cell: ({ labels }) => <Cause cause={labels['cause'] ?? 'unknown'} /> },
  {
    title: 'Source',
    class: 'loss-source',
    cell: ({ labels, parsed = {} }) => (
      <>
        <Text value={[labels['host'], parsed['file'] ?? parsed['source']].filter(Boolean).join(' ')} max={300} />
        <small>
          <Text value={parsed['detail'] ?? ''} max={300} />
        </small>
      </>
    ),
  },
  { title: 'Count', class: 'number wide-only', cell: ({ parsed }) => amount(parsed?.['count'], formatCount) },
  { title: 'Size', class: 'number', cell: ({ parsed }) => amount(parsed?.['bytes'], formatBytes) },
];

export function LedgerCard(): JSX.Element {
  const loaded = useLoad(loadLedger, [], { refreshMs: 10_000 });
  const { data, error } = loaded;
  const description =
    'Data that agents could not store in the last 24 hours. Cut, unparsed and repeated records are stored, with a mark.';
  const link = (data?.newest.length ?? 0) > 0 && <a href={hrefOf(['explore'], { topic, from: 'all' })}>All entries</a>;
  return (
    <Card title="Loss ledger" description={description} actions={link} flush>
      {error?.status === 403 ? (
        <p class="table-note muted">
          <Text value={error.message} />
        </p>
      ) : (
        <Await loaded={loaded}>
          {({ totals, newest, hasGaps }) => (
            <>
              {hasGaps && <Notice tone="warn">Retention deleted entries while they were read.</Notice>}
              {totals.length > 0 && (
                <ul class="table-note loss-totals row wrap" aria-label="Losses by cause">
                  {totals.map(({ cause, count, bytes }) => (
                    <li key={cause} class="row">
                      <Cause cause={cause} />
                      {`${counted(count, 'time')}, ${formatBytes(bytes)}`}
                    </li>
                  ))}
                </ul>
              )}
              <Table label="Newest losses" items={newest} columns={columns} empty="No losses are recorded." />
            </>
          )}
        </Await>
      )}
    </Card>
  );
}
