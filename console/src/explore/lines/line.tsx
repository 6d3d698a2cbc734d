/** A record's line, as a row of a list shows it and as an opened record does. */
import './lines.css';
import type { JSX } from 'preact';
import { useMemo, useState } from 'preact/hooks';
import { formatCount } from '../../lib/format.js';
import { Store, useStore } from '../../lib/store.js';
import { Button, CopyButton } from '../../ui/controls.js';
import { Text } from '../../ui/text.js';
import { lineOf, shownLineOf, type Hit } from '../hits.js';
import { piecesMarkedTogether, piecesOf, summaryOf } from './layout.js';
import { parsedLengthMax } from './pairs.js';

const rowLengthMax = 400;
const wrappedLengthMax = 2000;
const wholeLengthAtFirst = 10_000;

interface LineProps {
  readonly hit: Hit;
  readonly mark: RegExp | undefined;
}

/** Leaves out what a file from Windows adds. The raw line has every byte. */
const trimmedLineOf = (hit: Hit, lengthMax?: number): string =>
  shownLineOf(hit, lengthMax).replace(/^\ufeff|\r?\n?$/g, '');

interface RowLineProps extends LineProps {
  readonly wraps: boolean;
  readonly prefix?: string;
}

export function RowLine({ hit, mark, wraps, prefix = '' }: RowLineProps): JSX.Element {
  const { message, rest } = useMemo(() => {
    const line = trimmedLineOf(hit, 2 * parsedLengthMax);
    return summaryOf(line, mark) ?? { message: line, rest: '' };
  }, [hit, mark]);
  const max = wraps ? wrappedLengthMax : rowLengthMax;
  const shown = (text: string): string =>
    text.slice(0, 2 * max).replace(wraps ? /\r\n/g : /\r?\n\t*/g, wraps ? '\n' : ' ↵ ');
  return (
    <span class="line">
      <Text value={prefix + shown(message)} max={max} mark={mark} />
      {rest !== '' && (
        <span class="rest">
          {' '}
          <Text value={shown(rest)} max={max} mark={mark} />
        </span>
      )}
    </span>
  );
}

/** The choice outlasts a record. */
const showsRaw = new Store(false);

function indented({ hit, mark }: LineProps): JSX.Element[] | undefined {
  const line = trimmedLineOf(hit);
  const pieces = piecesOf(line);
  const marked = pieces && piecesMarkedTogether(line, pieces, mark);
  return pieces?.map((piece) => {
    const { before, text, kind, start } = piece;
    return (
      <span key={start} data-kind={kind}>
        {before}
        <Text value={text} max={Infinity} mark={marked?.has(piece) ? /([^]+)/ : mark} />
      </span>
    );
  });
}

export function WholeLine({ hit, mark }: LineProps): JSX.Element {
  const [lengthMax, setLengthMax] = useState(wholeLengthAtFirst);
  const isRaw = useStore(showsRaw);
  const [line, shownLine, pieces] = useMemo(
    () => [lineOf(hit), shownLineOf(hit), indented({ hit, mark })] as const,
    [hit, mark],
  );
  const isIndented = pieces !== undefined && !isRaw;
  return (
    <>
      <div class="code-block">
        <pre class="whole-line" tabIndex={0}>
          {isIndented ? pieces : <Text value={shownLine} max={lengthMax} mark={mark} />}
        </pre>
        <div class="line-tools">
          <CopyButton text={line} label="Copy the line" />
          {pieces !== undefined && (
            <Button kind="quiet" small pressed={isRaw} onClick={() => showsRaw.set(!isRaw)}>
              Raw
            </Button>
          )}
        </div>
      </div>
      {!isIndented && shownLine.length > lengthMax && (
        <Button small onClick={() => setLengthMax(Infinity)}>
          Show all {formatCount(shownLine.length)} characters
        </Button>
      )}
    </>
  );
}
