import './explore.css';
import type { JSX } from 'preact';
import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import { listAll } from '../lib/api.js';
import { hrefOf } from '../lib/router.js';
import { session } from '../lib/session.js';
import { useLoad, type Loaded } from '../lib/use-load.js';
import { Button, CodeBlock } from '../ui/controls.js';
import { Empty, Notice, Spinner } from '../ui/states.js';
import { Text } from '../ui/text.js';
import { OtherMeanings } from './box/other-meanings.js';
import { useCompiled } from './compile.js';
import { SearchError } from './gaps.js';
import { phraseOf, type Compiled } from './logql.js';
import { LogsView } from './logs-view.js';
import { MetricView } from './metric-view.js';
import { PatternsView } from './patterns/patterns-view.js';
import { SqlView } from './sql-view.js';
import { Toolbar } from './toolbar.js';
import { adjust, search, useLinkProblems, useView, type View } from './view.js';

export function ExplorePage(): JSX.Element {
  const view = useView();
  const compiled = useCompiled(view.text);
  const linkProblems = useLinkProblems();
  const [round, setRound] = useState(0);
  const [hasNoTopics, setHasNoTopics] = useState(false);
  const topics = useLoad(
    async (signal) => {
      const all = await listAll<{ name: string }>('/v1/topics', 'topics', { signal });
      setHasNoTopics(all.length === 0);
      return all.map(({ name }) => name);
    },
    [],
    // A new user sends the first line while this page is open.
    { refreshMs: hasNoTopics ? 2000 : 15_000 },
  );
  // The first topic is there before its records are, so they are followed.
  const hadNoTopics = useRef(false);
  useLayoutEffect(() => {
    if (hadNoTopics.current && !hasNoTopics) adjust(view, { live: 'on' });
    hadNoTopics.current = hasNoTopics;
  }, [hasNoTopics]);
  const names = topics.data ?? [];
  if (view.tab === 'sql') return <SqlView view={view} topics={names} />;
  const { topic, text, filters, from, to, isOldestFirst, allowsPartial } = view;
  const key = JSON.stringify([
    round,
    topic,
    text,
    filters,
    from,
    to,
    isOldestFirst,
    allowsPartial,
    view.live === 'off',
  ]);
  const refresh = (): void => {
    if (compiled.error !== undefined) compiled.reload();
    setRound(round + 1);
  };
  return (
    <div class="explore">
      <Toolbar view={view} topics={names} compiled={compiled.data} onRefresh={refresh} />
      {linkProblems.map((problem) => (
        <Notice key={problem} tone="warn">
          <Text value={problem} />
        </Notice>
      ))}
      {hasNoTopics && topic === '' ? <Welcome /> : <Answer key={key} view={view} loaded={compiled} />}
    </div>
  );
}

function Answer({ view, loaded }: { readonly view: View; readonly loaded: Loaded<Compiled> }): JSX.Element {
  const { data: compiled, error } = loaded;
  if (error !== undefined)
    return (
      <div class="problems">
        <SearchError view={view} error={error} />
        {error.reason === 'QUERY_INVALID' && (
          <div>
            <Button small onClick={() => search(view, { text: phraseOf(view.text) })}>
              Search for it as text
            </Button>
          </div>
        )}
      </div>
    );
  if (compiled === undefined)
    return (
      <div class="empty">
        <Spinner label="Searching" />
      </div>
    );
  if (compiled.mode === 'metric') return <MetricView view={view} />;
  return (
    <>
      <OtherMeanings view={view} compiled={compiled} />
      {view.tab === 'patterns' ? <PatternsView {...{ view, compiled }} /> : <LogsView {...{ view, compiled }} />}
    </>
  );
}

function Welcome(): JSX.Element {
  const hasToken = session.value.token !== undefined;
  return (
    <Empty icon="topics" title={hasToken ? 'There are no topics that your token may see' : 'No logs yet'}>
      <p>Fill the node with demo logs, and they appear here:</p>
      <CodeBlock code="logboom demo" />
      <p>
        In a checkout, that is <code>npx logboom demo</code>. Or drop a log file on this page.
      </p>
      <a class="button primary" href={hrefOf(['topics'])}>
        Send logs of your own
      </a>
    </Empty>
  );
}
