/** The list of hits. Rows have one height, and only those in sight are in the document. */
import type { ComponentChildren, JSX } from 'preact';
import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import { formatTime } from '../lib/format.js';
import { useKeys } from '../lib/keys.js';
import { Text } from '../ui/text.js';
import { colorOfLevel, levelOf, lineOf, markedFields, placeOf, sourceOf, timeMsOf, type Hit } from './hits.js';

/** As in explore.css. */
const rowPixels = 24;
const spareRows = 15;
/** The next page is asked for when so few rows are left below. */
const rowsAhead = 150;
const lineLengthMax = 400;

interface HitListProps {
  readonly hits: readonly Hit[];
  readonly added: number;
  /** The place of the hit whose details are open, or empty. */
  readonly open: string;
  readonly mark: RegExp | undefined;
  readonly onOpen: (hit: Hit, showsContext?: boolean) => void;
  readonly onNearEnd: () => void;
  /** Below the last row. */
  readonly children: ComponentChildren;
}

export function HitList({ hits, added, open, mark, onOpen, onNearEnd, children }: HitListProps): JSX.Element {
  const box = useRef<HTMLDivElement>(null);
  /** Rows by `index - added`, which the live tail does not change. */
  const [sight, setSight] = useState({ top: 0, rows: 50, isAtTop: true });
  const [cursorId, setCursorId] = useState<number>();
  const cursor = cursorId === undefined ? -1 : cursorId + added;
  const scrolledFor = useRef(added);
  const measure = (): void => {
    const { scrollTop = 0, clientHeight = 0 } = box.current ?? {};
    const top = Math.floor(scrollTop / rowPixels) - scrolledFor.current;
    setSight({ top, rows: Math.ceil(clientHeight / rowPixels), isAtTop: scrollTop <= 0 });
  };
  useLayoutEffect(() => {
    const observer = new ResizeObserver(measure);
    if (box.current !== null) observer.observe(box.current);
    return () => observer.disconnect();
  }, []);

  // Rows that come in on top must not move those that the user is reading.
  const follows = sight.isAtTop && open === '';
  useLayoutEffect(() => {
    if (box.current !== null && (open !== '' || box.current.scrollTop > 0))
      box.current.scrollTop += (added - scrolledFor.current) * rowPixels;
    scrolledFor.current = added;
    measure();
  }, [added]);

  const top = follows ? 0 : sight.top + added;
  const [first, end] = [Math.max(0, top - spareRows), top + sight.rows + spareRows];
  useLayoutEffect(() => {
    if (end + rowsAhead > hits.length) onNearEnd();
  }, [end, hits]);

  const hasDate = needsDate(hits);
  const moveTo = (wanted: number): void => {
    const index = Math.max(0, Math.min(hits.length - 1, wanted));
    const [element, hit] = [box.current, hits[index]];
    if (element === null || hit === undefined) return;
    const least = (index + 1) * rowPixels - element.clientHeight;
    element.scrollTop = Math.min(index * rowPixels, Math.max(least, element.scrollTop));
    element.focus({ preventScroll: true });
    setCursorId(index - added);
    if (open !== '') onOpen(hit);
  };
  const moveBy = (rows: number): void => moveTo(cursor < top || cursor > top + sight.rows ? top : cursor + rows);
  const openCursor = (showsContext: boolean): void => {
    if (hits[cursor] !== undefined) onOpen(hits[cursor], showsContext);
  };
  useKeys({ j: () => moveBy(1), k: () => moveBy(-1), ...(open === '' && { c: () => openCursor(true) }) });
  const keys = new Map([
    ['ArrowDown', () => moveBy(1)],
    ['ArrowUp', () => moveBy(-1)],
    ['PageDown', () => moveBy(sight.rows - 1)],
    ['PageUp', () => moveBy(1 - sight.rows)],
    ['Home', () => moveTo(0)],
    ['End', () => moveTo(hits.length)],
    ['Enter', () => openCursor(false)],
  ]);

  return (
    <div
      ref={box}
      class="hits"
      role="listbox"
      aria-label="Records"
      aria-activedescendant={cursor >= first && cursor < end ? `hit${cursorId}` : undefined}
      tabIndex={0}
      onScroll={measure}
      onKeyDown={(event) => {
        const action = event.target === event.currentTarget ? keys.get(event.key) : undefined;
        if (action !== undefined) event.preventDefault();
        action?.();
      }}
    >
      <div
        style={{ height: `${hits.length * rowPixels}px`, paddingTop: `${Math.min(first, hits.length) * rowPixels}px` }}
      >
        {hits.slice(first, end).map((hit, at) => (
          <div
            key={first + at - added}
            id={`hit${first + at - added}`}
            class={first + at === cursor ? 'hit cursor' : 'hit'}
            role="option"
            aria-selected={placeOf(hit) === open}
            aria-posinset={first + at + 1}
            aria-setsize={hits.length}
            onClick={() => {
              // The end of a drag that selects text is no click.
              if (getSelection()?.isCollapsed === false) return;
              setCursorId(first + at - added);
              onOpen(hit);
            }}
          >
            <HitCells hit={hit} hasDate={hasDate} />
            <span class="source ellipsis">
              <Text value={sourceOf(hit)} max={40} mark={mark} />
            </span>
            <span class="line">
              <Text value={markedFields(hit, mark) + oneLine(hit)} max={lineLengthMax} mark={mark} />
            </span>
          </div>
        ))}
      </div>
      {children}
    </div>
  );
}

/** Without what a file from Windows adds: the details have every byte. */
function oneLine(hit: Hit): string {
  return lineOf(hit, 2 * lineLengthMax)
    .replace(/^\ufeff|\r?\n?$/g, '')
    .replace(/\r?\n\t*/g, ' ↵ ');
}

/** Whether the first or the last is not of today. */
export function needsDate(hits: readonly Hit[]): boolean {
  const today = formatTime(Date.now()).slice(0, 10);
  return [hits[0], hits.at(-1)].some((hit) => hit !== undefined && !formatTime(timeMsOf(hit)).startsWith(today));
}

/** Time and level. */
export function HitCells({ hit, hasDate }: { readonly hit: Hit; readonly hasDate: boolean }): JSX.Element {
  const time = formatTime(timeMsOf(hit), { withMs: true });
  const level = levelOf(hit);
  return (
    <>
      <span class="stripe" style={{ background: `var(${colorOfLevel(level)})` }} />
      <time dateTime={hit.time} title={time}>
        {hasDate && <span class="wide-only">{time.slice(0, 11)}</span>}
        {time.slice(11, 19)}
        <span class="wide-only">{time.slice(19)}</span>
      </time>
      <span class="level" data-level={level}>
        {level !== 'unknown' && <Text value={level === 'critical' ? 'crit' : level} max={5} />}
      </span>
    </>
  );
}
