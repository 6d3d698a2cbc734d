/** Points at a part of a search. */
import type { JSX } from 'preact';
import type { ApiError } from '../../lib/api.js';
import { Text } from '../../ui/text.js';

const aroundMax = 120;

interface PointerProps {
  readonly text: string;
  readonly start: number;
  readonly end: number;
}

export function Pointer({ text, start, end }: PointerProps): JSX.Element {
  return (
    <pre class="pointer">
      {start > aroundMax && '…'}
      <Text value={text.slice(Math.max(0, start - aroundMax), start)} />
      <mark>
        <Text value={text.slice(start, end) || ' '} max={aroundMax} />
      </mark>
      <Text value={text.slice(end)} max={aroundMax} />
    </pre>
  );
}

/** Marks the word at the line and column of an error, if it has those. */
export function Mistake({ text, error }: { readonly text: string; readonly error: ApiError }): JSX.Element | null {
  const { line, column } = error.facts;
  if (line === undefined || column === undefined) return null;
  const lines = text.split('\n');
  // The node counts columns in code points.
  const before = Array.from(lines[Number(line) - 1] ?? '').slice(0, Number(column) - 1);
  const start = [...lines.slice(0, Number(line) - 1), before.join('')].join('\n').length;
  return <Pointer text={text} start={start} end={start + (/^(\w+|.)/u.exec(text.slice(start))?.[0].length ?? 0)} />;
}
