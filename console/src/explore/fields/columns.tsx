/** The fields that the list shows as columns. */
import type { JSX } from 'preact';
import { Button } from '../../ui/controls.js';
import { Text, visible } from '../../ui/text.js';
import { columnTitlesOf, sampleOf, valueOf, type Hit } from '../hits.js';

export interface FieldColumn {
  readonly name: string;
  readonly title: string;
  readonly style: { readonly width: string };
}

export const widthSampleSize = 200;
const charactersMax = 32;

/** Each is as wide as its values in the first hits, or as its name with the button beside it. */
export function columnsOf(names: readonly string[], hits: readonly Hit[]): FieldColumn[] {
  const sample = sampleOf(hits, widthSampleSize);
  const titles = columnTitlesOf(names, sample);
  return names.map((name, at) => {
    const title = titles[at] as string;
    const lengths = sample.map((hit) => valueOf(hit, name).length + 1);
    return { name, title, style: { width: `${Math.min(charactersMax, Math.max(title.length + 4, ...lengths))}ch` } };
  });
}

interface HeadProps {
  readonly columns: readonly FieldColumn[];
  readonly hasDate: boolean;
  readonly onRemove: ((name: string) => void) | undefined;
}

export function ColumnHeads({ columns, hasDate, onRemove }: HeadProps): JSX.Element {
  return (
    <div class="hit-head" role="group" aria-label="Columns">
      <span class="stripe" />
      <span class="wide-only" style={{ flex: `0 0 ${hasDate ? 23 : 12}ch` }}>
        time
      </span>
      <span class="level wide-only" />
      <span class="source wide-only">source</span>
      {columns.map(({ name, title, style }) => (
        <span key={name} class="cell" style={style}>
          <span class="ellipsis">{visible(title)}</span>
          {onRemove && (
            <Button
              kind="quiet"
              small
              icon="close"
              label={`Remove the column ${title}`}
              onClick={() => onRemove(name)}
            />
          )}
        </span>
      ))}
      <span class="line wide-only">line</span>
    </div>
  );
}

export function FieldCell({ hit, name, title, style }: FieldColumn & { readonly hit: Hit }): JSX.Element {
  const value = valueOf(hit, name);
  return (
    <span class="cell ellipsis" style={style} data-name={title} title={visible(value)}>
      {value !== '' && <Text value={value} max={200} />}
    </span>
  );
}
