/** A table of items, for a `Card` that is `flush`. */
import './table.css';
import type { ComponentChildren, JSX } from 'preact';
import { useState } from 'preact/hooks';
import { formatCount } from '../lib/format.js';
import { Button } from './controls.js';

export interface Column<Item> {
  readonly title: string;
  readonly cell: (item: Item) => ComponentChildren;
  /** Such as `number`, or `wide-only` for one that a phone leaves out. */
  readonly class?: string;
}

interface TableProps<Item> {
  readonly label: string;
  readonly items: readonly Item[];
  readonly columns: readonly Column<Item>[];
  /** In place of a table without rows. */
  readonly empty?: ComponentChildren;
}

/** More rows than this are rendered only when they are asked for. */
const rowsStep = 100;

export function Table<Item>({ label, items, columns, empty }: TableProps<Item>): JSX.Element {
  const [shown, setShown] = useState(rowsStep);
  if (items.length === 0) return <p class="table-note muted">{empty}</p>;
  return (
    <>
      <table class="items" aria-label={label}>
        <thead>
          <tr>
            {columns.map((column) => (
              <th key={column.title} class={column.class}>
                {column.title}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {items.slice(0, shown).map((item, at) => (
            <tr key={at}>
              {columns.map((column) => (
                <td key={column.title} class={column.class}>
                  {column.cell(item)}
                </td>
              ))}
            </tr>
          ))}
        </tbody>
      </table>
      {items.length > shown && (
        <p class="table-note row muted">
          {formatCount(shown)} of {formatCount(items.length)}
          <Button small onClick={() => setShown(shown + rowsStep)}>
            Show more
          </Button>
        </p>
      )}
    </>
  );
}

/** For a cell without a value. */
export const none = <span class="faint">–</span>;
