/** An answer is complete, or says that it is not. */
import type { JSX } from 'preact';
import type { ApiError } from '../lib/api.js';
import { Button } from '../ui/controls.js';
import { ErrorNotice, Notice } from '../ui/states.js';
import { Text } from '../ui/text.js';
import { Mistake } from './box/pointer.js';
import { alreadyCompiled } from './compile.js';
import type { Gap } from './queries.js';
import { search, type View } from './view.js';

const shownMax = 3;

export function Gaps({ gaps }: { readonly gaps: readonly Gap[] }): JSX.Element | null {
  const texts = [
    ...new Set(
      gaps.map(({ topic, shard, message }) => (topic === '' ? message : `${topic}, shard ${shard}: ${message}`)),
    ),
  ];
  if (texts.length === 0) return null;
  return (
    <Notice tone="warn">
      <strong>Some records are missing.</strong>
      {texts.slice(0, shownMax).map((text) => (
        <p key={text}>
          <Text value={text} />
        </p>
      ))}
      {texts.length > shownMax && <p>There are more such gaps.</p>}
    </Notice>
  );
}

/** With the offer to do without the shard that has failed. */
export function SearchError({ view, error }: { readonly view: View; readonly error: ApiError }): JSX.Element {
  const mayBeOneShard =
    (error.status === 503 && error.facts['no_majority'] !== 'all') || error.reason === 'RECORD_TRIMMED';
  // A place in LogQL that was made of a search is no place in what the user typed.
  const isInText = (alreadyCompiled(view.text)?.query ?? view.text) === view.text;
  return (
    <>
      <ErrorNotice error={error} />
      {isInText && <Mistake text={view.text} error={error} />}
      {mayBeOneShard && !view.allowsPartial && (
        <div>
          <Button small onClick={() => search(view, { allowsPartial: true })}>
            Search the available shards
          </Button>
        </div>
      )}
    </>
  );
}
