/** The records that the node's copy of the agent's parsers makes of the sample. */
import type { JSX } from 'preact';
import { useRef } from 'preact/hooks';
import { api, pause } from '../lib/api.js';
import { counted, formatTime } from '../lib/format.js';
import { useLoad, type Loaded } from '../lib/use-load.js';
import { Badge, Card } from '../ui/layout.js';
import { Empty, ErrorNotice, Spinner } from '../ui/states.js';
import { Text } from '../ui/text.js';
import { parsingOf, type Draft } from './draft.js';

interface ParsedRecord {
  readonly value: string;
  readonly fields: readonly { readonly name: string; readonly value: string }[];
  readonly time_unix_nanos?: string;
  readonly parse_error?: string;
}

interface Parsed {
  readonly records: readonly ParsedRecord[];
  readonly truncated: boolean;
}

/** Well within what the route takes, also for text of several bytes a character. */
const sampleLengthMax = 40_000;
const typingPauseMs = 200;
const shownRecordsMax = 20;
const shownFieldsMax = 100;

/** While a new answer is on its way, the last one stays. */
export function usePreview(draft: Draft): Loaded<Parsed> {
  const isCut = draft.sample.length > sampleLengthMax;
  const head = draft.sample.slice(0, sampleLengthMax);
  const json = { sample: isCut ? head.slice(0, head.lastIndexOf('\n') + 1) || head : head, ...parsingOf(draft) };
  const load = async (signal: AbortSignal): Promise<Parsed> => {
    await pause(typingPauseMs, signal);
    const parsed = await api<Parsed>('/v1/parse', { json, signal });
    return { ...parsed, truncated: parsed.truncated || isCut };
  };
  const loaded = useLoad(load, [json, isCut]);
  const last = useRef<Parsed | undefined>(undefined);
  last.current = loaded.data ?? last.current;
  return { ...loaded, data: last.current };
}

export const fieldNamesOf = (parsed: Parsed | undefined): string[] => [
  ...new Set(parsed?.records.flatMap(({ fields }) => fields.map(({ name }) => name))),
];

export function Preview({ loaded: { data, error, isLoading } }: { readonly loaded: Loaded<Parsed> }): JSX.Element {
  const records = error === undefined ? (data?.records ?? []) : [];
  const failed = records.filter((record) => record.parse_error !== undefined);
  // Those that need attention are shown, wherever they are in the sample.
  const shown = new Set([...failed.slice(0, shownRecordsMax / 2), ...records].slice(0, shownRecordsMax));
  const summary = records.length > 0 && (
    <span class="row" role="status">
      <span class="muted">
        {data?.truncated === true && 'The first '}
        {counted(records.length, 'record')}, {counted(fieldNamesOf(data).length, 'field')}
      </span>
      {failed.length > 0 && <Badge tone="bad">{failed.length} not parsed</Badge>}
    </span>
  );
  return (
    <Card title="Records" actions={isLoading && data !== undefined ? <Spinner label="Parsing" /> : summary} flush>
      {error !== undefined && <ErrorNotice error={error} />}
      {error === undefined && records.length === 0 && (
        <Empty icon="filter" title="Paste a few lines">
          <p>This shows the records and fields that an agent would produce. Nothing is stored.</p>
        </Empty>
      )}
      <ol class="parsed-records" aria-label="Parsed records">
        {records.map((record, at) => shown.has(record) && <RecordItem key={at} record={record} />)}
      </ol>
      {records.length > shown.size && <p class="table-note muted">And {records.length - shown.size} more.</p>}
    </Card>
  );
}

function RecordItem({ record }: { readonly record: ParsedRecord }): JSX.Element {
  const { value, fields, time_unix_nanos: nanos, parse_error: problem } = record;
  return (
    <li class="stack">
      <pre>
        <Text value={value} />
      </pre>
      {problem !== undefined && (
        <small class="bad">
          <Text value={problem} />
        </small>
      )}
      {(fields.length > 0 || nanos !== undefined) && (
        <dl class="parsed-fields">
          {nanos !== undefined && (
            <div class="event-time">
              <dt>event time</dt>
              <dd>{formatTime(Number(BigInt(nanos) / 1_000_000n), { withMs: true })}</dd>
            </div>
          )}
          {fields.slice(0, shownFieldsMax).map((field, at) => (
            <div key={at}>
              <dt>
                <Text value={field.name} max={100} />
              </dt>
              <dd>
                <Text value={field.value} max={200} />
              </dd>
            </div>
          ))}
        </dl>
      )}
      {fields.length > shownFieldsMax && <small class="muted">And {fields.length - shownFieldsMax} more fields.</small>}
    </li>
  );
}
