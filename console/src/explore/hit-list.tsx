/** The list of hits. Only the rows in sight are in the document. */
import type { ComponentChildren, JSX } from 'preact';
import { useId, useLayoutEffect, useMemo, useRef, useState } from 'preact/hooks';
import { formatTime } from '../lib/format.js';
import { useKeys } from '../lib/keys.js';
import { Text } from '../ui/text.js';
import { ColumnHeads, columnsOf, FieldCell, widthSampleSize } from './fields/columns.js';
import { colorOfLevel, levelOf, markedFields, placeOf, sourceOf, timeMsOf, type Hit } from './hits.js';
import { RowLine } from './lines/line.js';
import { RowHeights, rowPixels } from './row-heights.js';

const spareRows = 15;
/** The next page is asked for when so few rows are left below. */
const rowsAhead = 150;

interface HitListProps {
  readonly hits: readonly Hit[];
  readonly added: number;
  /** The place of the hit whose details are open, or empty. */
  readonly open: string;
  readonly mark: RegExp | undefined;
  readonly columns?: readonly string[];
  readonly wraps?: boolean;
  readonly onRemoveColumn?: (name: string) => void;
  readonly onOpen: (hit: Hit, showsContext?: boolean) => void;
  readonly onNearEnd: () => void;
  /** Below the last row. */
  readonly children: ComponentChildren;
}

export function HitList({ hits, added, open, mark, onOpen, onNearEnd, children, ...look }: HitListProps): JSX.Element {
  const { columns: names = [], wraps = false } = look;
  const columns = useMemo(() => columnsOf(names, hits), [names.join(), Math.min(hits.length, widthSampleSize)]);
  const id = useId();
  const box = useRef<HTMLDivElement>(null);
  /** Rows by `index - added`, which the live tail does not change. */
  const [sight, setSight] = useState({ top: 0, rows: 50, rowsMax: 50, isAtTop: true });
  const [cursorId, setCursorId] = useState<number>();
  const cursor = cursorId === undefined ? -1 : cursorId + added;
  const scrolledFor = useRef(added);
  const [heights] = useState(() => new RowHeights());
  heights.added = added;
  const hasCursorMoved = useRef(false);
  const measure = (): void => {
    const { scrollTop = 0, clientHeight = 0 } = box.current ?? {};
    const top = heights.indexAt(scrollTop);
    const rows = Math.max(2, heights.indexAt(scrollTop + clientHeight) - top);
    setSight({ top: top - heights.added, rows, rowsMax: Math.ceil(clientHeight / rowPixels), isAtTop: scrollTop <= 0 });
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
      box.current.scrollTop += heights.topOf(added - scrolledFor.current);
    heights.cutAt(hits.length);
    scrolledFor.current = added;
    measure();
  }, [added]);

  const top = follows ? 0 : sight.top + added;
  const [first, end] = [Math.max(0, top - spareRows), top + sight.rowsMax + spareRows];
  // Nor must rows above them that turn out to be taller than was assumed.
  useLayoutEffect(() => {
    const element = box.current;
    if (element === null) return;
    const rows = Array.from(element.querySelectorAll<HTMLElement>('.hit'));
    const growths = rows.map((row, at) => heights.set(first + at, Math.max(rowPixels, row.offsetHeight)));
    const above = growths.slice(0, top - first).reduce((sum, growth) => sum + growth, 0);
    if (above !== 0) element.scrollTop += above;
    const shown = hasCursorMoved.current ? rows[cursor - first] : undefined;
    shown?.scrollIntoView({ block: 'nearest' });
    hasCursorMoved.current = false;
    if (growths.some((growth) => growth !== 0)) measure();
  });
  useLayoutEffect(() => {
    if (end + rowsAhead > hits.length) onNearEnd();
  }, [end, hits]);

  const hasDate = needsDate(hits);
  const moveTo = (wanted: number): void => {
    const index = Math.max(0, Math.min(hits.length - 1, wanted));
    const [element, hit] = [box.current, hits[index]];
    if (element === null || hit === undefined) return;
    const least = heights.topOf(index + 1) - element.clientHeight;
    element.scrollTop = Math.min(heights.topOf(index), Math.max(least, element.scrollTop));
    hasCursorMoved.current = true;
    measure();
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

  const topOf = (index: number): number => heights.topOf(Math.min(index, hits.length));
  const list = (
    <div
      ref={box}
      class={wraps ? 'hits wrapped' : 'hits'}
      role="listbox"
      aria-label="Records"
      aria-activedescendant={cursor >= first && cursor < end ? `${id}-${cursorId}` : undefined}
      tabIndex={0}
      onScroll={measure}
      onKeyDown={(event) => {
        const action = event.target === event.currentTarget ? keys.get(event.key) : undefined;
        if (action !== undefined) event.preventDefault();
        action?.();
      }}
    >
      <div style={{ padding: `${topOf(first)}px 0 ${topOf(hits.length) - topOf(end)}px` }}>
        {hits.slice(first, end).map((hit, at) => (
          <div
            key={first + at - added}
            id={`${id}-${first + at - added}`}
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
            {columns.map((column) => (
              <FieldCell key={column.name} hit={hit} {...column} />
            ))}
            <RowLine {...{ hit, mark, wraps }} prefix={markedFields(hit, mark)} />
          </div>
        ))}
      </div>
      {children}
    </div>
  );
  return (
    <>
      {columns.length > 0 && <ColumnHeads columns={columns} hasDate={hasDate} onRemove={look.onRemoveColumn} />}
      {list}
    </>
  );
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
