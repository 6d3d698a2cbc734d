import type { JSX } from 'preact';
import { api } from '../lib/api.js';
import { counted, formatBytes } from '../lib/format.js';
import { useLoad } from '../lib/use-load.js';
import { Badge, Card } from '../ui/layout.js';
import { Await } from '../ui/states.js';
import { Table, type Column } from '../ui/table.js';
import { Text } from '../ui/text.js';
import { Lag, type Lagging } from './lag.js';

interface Export extends Lagging {
  readonly definition: Readonly<Record<'name' | 'topic' | 'location' | 'format', string>>;
  readonly state: 'running' | 'paused' | 'failing';
  readonly objects: number;
  readonly object_bytes: number;
  readonly lost_records: number;
  readonly undone_records: number;
  readonly error: string;
}

const tones = { running: 'good', paused: 'warn', failing: 'bad' } as const;

const columns: Column<Export>[] = [
  {
    title: 'Export',
    cell: ({ definition: { name, format, location }, error, lost_records: lost, undone_records: undone }) => (
      <>
        <Text value={name} />
        <small>
          <Text value={`${format} files in ${location}`} />
        </small>
        {lost > 0 && <small class="bad">retention deleted {counted(lost, 'record')} before they were exported</small>}
        {undone > 0 && <small>the files have {counted(undone, 'record')} that a restore undid</small>}
        {error !== '' && (
          <small class="bad">
            <Text value={error} />
          </small>
        )}
      </>
    ),
  },
  { title: 'Topic', class: 'wide-only', cell: ({ definition }) => <Text value={definition.topic} /> },
  { title: 'State', cell: ({ state }) => <Badge tone={tones[state]}>{state}</Badge> },
  {
    title: 'Written',
    class: 'number wide-only',
    cell: ({ objects, object_bytes: bytes }) => `${counted(objects, 'file')}, ${formatBytes(bytes)}`,
  },
  { title: 'Lag', class: 'number', cell: (item) => <Lag of={item} /> },
];

export function ExportsCard({ topic }: { readonly topic?: string }): JSX.Element {
  const loaded = useLoad(
    (signal) => api<{ exports: Export[] }>('/v1/exports', { params: { topic }, signal }),
    [topic],
    {
      refreshMs: 5000,
    },
  );
  const empty = (
    <>
      No exports. <code>logboom export create</code> copies a topic into Parquet, CSV or JSON files.
    </>
  );
  return (
    <Card title="Exports" flush>
      <Await loaded={loaded}>
        {({ exports }) => <Table label="Exports" items={exports} columns={columns} empty={empty} />}
      </Await>
    </Card>
  );
}
