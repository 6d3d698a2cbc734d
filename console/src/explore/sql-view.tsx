/** The SQL tab: a statement, and its result as a table and a chart. */
import type { JSX } from 'preact';
import { useLayoutEffect, useMemo, useRef, useState } from 'preact/hooks';
import { counted, formatDuration } from '../lib/format.js';
import { useKeys } from '../lib/keys.js';
import { useAction } from '../lib/use-action.js';
import { useLoad } from '../lib/use-load.js';
import { Chart } from '../ui/chart.js';
import { Button } from '../ui/controls.js';
import { Await, Empty, ErrorNotice, Notice, Spinner } from '../ui/states.js';
import { Text } from '../ui/text.js';
import { fileBytesMax, save } from './download.js';
import { identifierOf, statementOf } from './sql-of-search.js';
import { Gaps } from './gaps.js';
import { Share } from './progress/progress-bar.js';
import { chartOf, isNumeric, loadCsv, runSql, type SqlResult } from './sql-result.js';
import { ViewTabs } from './toolbar.js';
import { search, type View } from './view.js';

function examplesFor(topic: string): [string, string][] {
  const table = identifierOf(topic);
  const recent = 'WHERE time > now() - INTERVAL 1 HOUR';
  return [
    [
      'Records a minute',
      `SELECT time_bucket(INTERVAL 1 MINUTE, time) AS minute, count(*) AS records\nFROM ${table} ${recent}\nGROUP BY 1 ORDER BY 1`,
    ],
    [
      'Records by host',
      `SELECT attributes->>'host' AS host, count(*) AS records\nFROM ${table} ${recent}\nGROUP BY 1 ORDER BY 2 DESC`,
    ],
    ['Newest lines', `SELECT time, line FROM ${table} ORDER BY time DESC LIMIT 100`],
    ['Tables', 'SHOW TABLES'],
  ];
}

export function SqlView({ view, topics }: { readonly view: View; readonly topics: readonly string[] }): JSX.Element {
  const box = useRef<HTMLTextAreaElement>(null);
  const [text, setText] = useState(view.sql);
  const [round, setRound] = useState(0);
  useLayoutEffect(() => setText(view.sql), [view.sql]);
  useKeys({ '/': () => box.current?.focus() });
  const run = (statement: string): void => {
    setText(statement);
    search(view, { sql: statement.trim() });
    setRound(round + 1);
  };
  const beginning = useAction();
  const begunIn = useRef(0);
  const begin = (): void => {
    begunIn.current = round;
    beginning.run(async (signal) => run(await statementOf({ view, nowMs: Date.now() }, signal)));
  };
  const examples = examplesFor(view.topic || (topics[0] ?? 'web'));
  return (
    <div class="explore">
      <div class="toolbar">
        <ViewTabs view={view} />
        <Button onClick={begin}>Begin from the search</Button>
        <div class="row grow examples" role="group" aria-label="Examples">
          <span class="faint wide-only">Examples:</span>
          {examples.map(([name, statement]) => (
            <Button key={name} kind="quiet" small onClick={() => run(statement)}>
              {name}
            </Button>
          ))}
        </div>
        <Button kind="primary" icon="play" label="Ctrl+Enter" onClick={() => run(text)}>
          Run
        </Button>
        <textarea
          ref={box}
          class="statement"
          rows={Math.min(12, Math.max(4, text.split('\n').length))}
          aria-label="Statement"
          placeholder={examples[0]?.[1]}
          spellcheck={false}
          autocapitalize="off"
          value={text}
          onInput={(event) => setText(event.currentTarget.value)}
          onKeyDown={(event) => {
            if (event.key === 'Escape') event.currentTarget.blur();
            if (event.key !== 'Enter' || !(event.ctrlKey || event.metaKey)) return;
            event.preventDefault();
            run(text);
          }}
        />
      </div>
      <div class="problems">
        {beginning.isRunning && <Spinner label="Finding the topics of the search" />}
        {beginning.error !== undefined && round === begunIn.current && <ErrorNotice error={beginning.error} />}
      </div>
      {view.sql === '' ? (
        <Empty icon="topics" title="Every topic is a table">
          <p>
            Its columns are <code>time</code>, <code>line</code>, <code>attributes</code>, <code>append_time</code>,{' '}
            <code>shard</code> and <code>seq</code>, and the dialect is DuckDB’s. A result with a time or name column,
            then numbers, also gets a chart.
          </p>
          <p>“Begin from the search” selects the records of the Logs tab, with their level, service and columns.</p>
        </Empty>
      ) : (
        <Answer key={`${round} ${view.sql}`} statement={view.sql} />
      )}
    </div>
  );
}

function Answer({ statement }: { readonly statement: string }): JSX.Element {
  const [share, setShare] = useState<number>();
  const [isStopped, setStopped] = useState(false);
  const loaded = useLoad(
    async (signal) => {
      if (isStopped) return undefined;
      const startMs = performance.now();
      return { ...(await runSql(statement, signal, setShare)), elapsedMs: performance.now() - startMs };
    },
    [isStopped],
    // A statement can cost minutes, so it is the user who repeats it.
    { retries: false },
  );
  const isSlow = loaded.isLoading && share !== undefined && !isStopped;
  return (
    <div class="answer">
      {isStopped && <Notice tone="info">The statement was stopped.</Notice>}
      {isSlow ? (
        <div class="empty">
          <Spinner label="Running" />
          <Share share={share} />
          <Button onClick={() => setStopped(true)}>Stop</Button>
        </div>
      ) : (
        <Await loaded={loaded}>{(result) => result && <Result statement={statement} result={result} />}</Await>
      )}
    </div>
  );
}

interface ResultProps {
  readonly statement: string;
  readonly result: SqlResult & { readonly elapsedMs: number };
}

function Result({ statement, result }: ResultProps): JSX.Element {
  const { columns, rows, isCut, elapsedMs } = result;
  const chart = useMemo(() => chartOf(result), [result]);
  const saving = useAction();
  const saveCsv = (): void =>
    saving.run(async (signal) => save(await loadCsv(statement, fileBytesMax, signal), 'result', 'csv'));
  // Not made again for each key that the user types into the statement.
  const table = useMemo(() => <Table columns={columns} rows={rows} />, [result]);
  return (
    <>
      <Gaps gaps={result.gaps ?? []} />
      {result.notices?.map((notice) => (
        <Notice key={notice} tone="warn">
          <Text value={notice} />
        </Notice>
      ))}
      <div class="row wrap">
        <strong class="total">
          {isCut ? `The first ${counted(rows.length, 'row')}` : counted(rows.length, 'row')}
        </strong>
        <span class="faint grow">
          in {formatDuration(elapsedMs)}
          {isCut && '. The CSV file has all rows'}
          {chart?.isCut && '. The chart shows only the first names'}
        </span>
        <Button kind="quiet" small icon="download" disabled={saving.isRunning} onClick={saveCsv}>
          CSV
        </Button>
      </div>
      {saving.error !== undefined && <ErrorNotice error={saving.error} />}
      {chart !== undefined && <Chart label="The result as a chart" height={210} {...chart} />}
      {table}
    </>
  );
}

function Table({ columns, rows }: Omit<SqlResult, 'isCut'>): JSX.Element {
  const classes = columns.map((column) => (isNumeric(column) ? 'number' : undefined));
  return (
    <div class="result-table" tabIndex={0}>
      <table>
        <thead>
          <tr>
            {columns.map(({ name, type }, at) => (
              <th key={at} class={classes[at]} title={type}>
                <Text value={name} max={80} />
              </th>
            ))}
          </tr>
        </thead>
        <tbody class="mono">
          {rows.map((cells, index) => (
            <tr key={index}>
              {cells.map((cell, at) => (
                <td key={at} class={classes[at]}>
                  {cell === null ? <span class="faint">NULL</span> : <Text value={cell} max={1000} />}
                </td>
              ))}
            </tr>
          ))}
        </tbody>
      </table>
    </div>
  );
}
