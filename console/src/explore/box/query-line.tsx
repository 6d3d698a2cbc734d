/** The line below the search box: the LogQL that runs, the history, and help on the syntax. */
import type { ComponentChildren, JSX } from 'preact';
import { useState } from 'preact/hooks';
import { Button, CopyButton, Dialog } from '../../ui/controls.js';
import { Text } from '../../ui/text.js';
import { clearHistory, pastSearches } from './history.js';

const examples = [
  ['payment timeout', 'both words, in any case'],
  ['"connection refused"', 'a phrase; quotes always mean text'],
  ['timeout OR deadlock', 'either; also AND, NOT and parentheses'],
  ['error -health', 'without a word'],
  ['service:payments', 'a label, an attribute, or a JSON or logfmt field'],
  ['user=ann', 'that field, or else this text in the line'],
  ['http.method!=GET', 'a nested field with another value'],
  ['status>=500 took>1.5s', 'numbers, durations and sizes'],
  ['level>=warn', 'this level or a worse one'],
  ['host:web-* user:*', 'any text in place of *'],
  ['src:10.0.0.0/8', 'an address in this network'],
  ['user:"" -_exists_:id', 'an empty value, and a missing field'],
  ['sum(rate({} [1m]))', 'LogQL, for lines or a chart'],
] as const;

interface QueryLineProps {
  /** Further buttons. */
  readonly children: ComponentChildren;
  /** It is undefined until the search is compiled. */
  readonly query: string | undefined;
  readonly onSearch: (text: string) => void;
}

export function QueryLine({ query, onSearch, children }: QueryLineProps): JSX.Element {
  const [dialog, setDialog] = useState<'history' | 'syntax'>();
  const [isWhole, setWhole] = useState(false);
  const close = (): void => setDialog(undefined);
  return (
    <div class="query-line">
      {query !== undefined && (
        <>
          <button
            class="row faint"
            aria-expanded={isWhole}
            title="The query that runs"
            onClick={() => setWhole(!isWhole)}
          >
            <small>LogQL</small>
            <code class={isWhole ? undefined : 'ellipsis'}>
              <Text value={query} />
            </code>
          </button>
          <CopyButton text={query} label="Copy the LogQL" />
        </>
      )}
      <span class="grow" />
      {children}
      <Button kind="quiet" small icon="clock" onClick={() => setDialog('history')}>
        History
      </Button>
      <Button kind="quiet" small icon="info" onClick={() => setDialog('syntax')}>
        Syntax
      </Button>
      {dialog === 'history' && (
        <Dialog title="History" onClose={close}>
          <History onSearch={onSearch} />
        </Dialog>
      )}
      {dialog === 'syntax' && (
        <Dialog title="Search syntax" onClose={close}>
          <dl class="facts">
            {examples.map(([example, meaning]) => (
              <div key={example}>
                <dt>
                  <code>{example}</code>
                </dt>
                <dd>{meaning}</dd>
              </div>
            ))}
          </dl>
        </Dialog>
      )}
    </div>
  );
}

function History({ onSearch }: Pick<QueryLineProps, 'onSearch'>): JSX.Element {
  const [texts, setTexts] = useState(pastSearches);
  const clear = (): void => {
    clearHistory();
    setTexts([]);
  };
  if (texts.length === 0) return <p class="muted">The searches that you make in this browser appear here.</p>;
  return (
    <>
      <div class="history">
        {texts.map((text, at) => (
          <button
            key={text}
            class="mono ellipsis"
            autofocus={at === 0}
            onClick={({ currentTarget }) => {
              currentTarget.closest('dialog')?.close();
              onSearch(text);
            }}
          >
            <Text value={text} max={200} />
          </button>
        ))}
      </div>
      <div>
        <Button small onClick={clear}>
          Clear the history
        </Button>
      </div>
    </>
  );
}
