/** Central pipelines, and the versions of one. */
import type { JSX } from 'preact';
import { useState } from 'preact/hooks';
import { api, type RequestOptions } from '../lib/api.js';
import { formatAgo, formatTime } from '../lib/format.js';
import { hrefOf, navigate, useRoute } from '../lib/router.js';
import { useAction } from '../lib/use-action.js';
import { useLoad, type Loaded } from '../lib/use-load.js';
import { Button, CodeBlock, Dialog } from '../ui/controls.js';
import { Card } from '../ui/layout.js';
import { Await, ErrorNotice, Notice } from '../ui/states.js';
import { none, Table, type Column } from '../ui/table.js';
import { Text, visible } from '../ui/text.js';
import type { Pipeline } from './agents.js';

/** A setting that is a word, a list, or a map whose first value says most. */
function summaryOf(value: unknown): string {
  if (typeof value !== 'object' || value === null) return String(value);
  return Array.isArray(value) ? value.map(summaryOf).join(', ') : summaryOf(Object.values(value)[0] ?? '');
}

function sourceOf({ definition = {} }: Pipeline): string {
  const type = ['containers', 'syslog', 'lumberjack', 'journald'].find((each) => each in definition);
  return type === undefined ? summaryOf(definition['files']) : `${type}: ${summaryOf(definition[type])}`;
}

function parserOf({ definition: { parser } = {} }: Pipeline): JSX.Element {
  if (parser === undefined || parser === null) return none;
  return <Text value={summaryOf(typeof parser === 'object' ? Object.keys(parser) : parser)} />;
}

const columns: Column<Pipeline>[] = [
  {
    title: 'Pipeline',
    cell: (pipeline) => (
      <>
        <a href={hrefOf(['agents'], { pipeline: pipeline.name })}>
          <Text value={pipeline.name} />
        </a>{' '}
        <span class="muted">v{pipeline.version}</span>
        <small>
          <Text value={sourceOf(pipeline)} max={200} />
        </small>
      </>
    ),
  },
  { title: 'Parser', class: 'wide-only', cell: parserOf },
  {
    title: 'Topic',
    cell: ({ definition }) => (
      <a href={hrefOf(['topics', summaryOf(definition?.['topic'])])}>
        <Text value={summaryOf(definition?.['topic'])} />
      </a>
    ),
  },
  { title: 'Groups', cell: ({ groups }) => <Text value={groups.join(', ')} max={200} /> },
  { title: 'Changed', class: 'number wide-only', cell: (pipeline) => formatAgo(pipeline.time_unix_ms) },
];

export function PipelinesCard({ loaded }: { readonly loaded: Loaded<Pipeline[]> }): JSX.Element {
  const chosen = useRoute().params.get('pipeline');
  const empty = 'No pipelines. A pipeline defines the files to read, their parser and their topic.';
  return (
    <>
      <Card title="Pipelines" flush>
        <Await loaded={loaded}>
          {(items) => <Table label="Pipelines" items={items} columns={columns} empty={empty} />}
        </Await>
      </Card>
      {chosen !== null && <PipelineDialog name={chosen} onChange={loaded.reload} />}
    </>
  );
}

function PipelineDialog({ name, onChange }: { readonly name: string; readonly onChange: () => void }): JSX.Element {
  const path = `/v1/pipelines/${encodeURIComponent(name)}`;
  const loaded = useLoad((signal) => api<{ versions: Pipeline[] }>(path, { signal }), [path]);
  const { isRunning, error, run } = useAction();
  const [asks, setAsks] = useState(false);
  const change = (action: string, options: RequestOptions): void =>
    run(async () => {
      setAsks(false);
      await api(path + action, options);
      loaded.reload();
      onChange();
    });
  const newest = loaded.data?.versions[0];
  const versionColumns: Column<Pipeline>[] = [
    {
      title: 'Version',
      cell: ({ version, definition, copy_of: copied }) =>
        `${version}${definition === undefined ? ', deletion' : copied > 0 ? `, as ${copied}` : ''}`,
    },
    {
      title: 'Made',
      cell: ({ time_unix_ms: timeMs, author }) => <Text value={formatTime(timeMs) + (author && ` by ${author}`)} />,
    },
    {
      title: 'Action',
      class: 'number',
      cell: (pipeline) => {
        if (pipeline.definition === undefined) return none;
        const restore = (): void => change('/rollback', { method: 'POST', params: { version: pipeline.version } });
        return (
          <Button small disabled={isRunning} onClick={pipeline === newest ? () => setAsks(true) : restore}>
            {pipeline === newest ? 'Delete' : 'Restore'}
          </Button>
        );
      },
    },
  ];
  return (
    <Dialog title={`Pipeline ${visible(name)}`} onClose={() => navigate(hrefOf(['agents']))}>
      {error !== undefined && <ErrorNotice error={error} />}
      <Await loaded={loaded}>
        {({ versions }) => (
          <>
            {newest?.definition === undefined ? (
              <Notice tone="warn">
                This pipeline is deleted, and agents no longer run it. Restore a version to bring it back.
              </Notice>
            ) : (
              <CodeBlock code={definitionText({ ...newest.definition, groups: newest.groups })} />
            )}
            <div class="card scroll-x">
              <Table label="Versions" items={versions} columns={versionColumns} />
            </div>
          </>
        )}
      </Await>
      {asks && (
        <div class="row wrap">
          <span class="grow">Delete it? It can be restored.</span>
          <Button onClick={() => setAsks(false)}>Keep it</Button>
          <Button kind="primary" onClick={() => change('', { method: 'DELETE' })}>
            Stop it on all agents
          </Button>
        </div>
      )}
    </Dialog>
  );
}

/** A file for `logboom pipeline apply`: YAML with a key a line, and JSON for its value. */
export function definitionText(definition: object): string {
  const escaped = (text: string): string =>
    Array.from({ length: text.length }, (_, at) => `\\u${text.charCodeAt(at).toString(16).padStart(4, '0')}`).join('');
  return Object.entries(definition)
    .flatMap(([key, value]) => (value === undefined ? [] : [`${key}: ${JSON.stringify(value)}`]))
    .map((line) => line.replaceAll(/[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]/gu, escaped))
    .join('\n');
}
