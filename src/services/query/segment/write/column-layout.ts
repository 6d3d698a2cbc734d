/**
 * Places the parts that a count or an aggregation reads of every group: fields, times and runs. The same part of all
 * groups lies together, so one request fetches it from the repository.
 */
import type { RowGroup } from '../directory.js';
import { fieldKinds, writeFieldList, type FieldList, type ListedColumn } from '../field-list.js';
import type { SegmentFileWriter } from './file-writer.js';
import type { Part } from '../part.js';

/** A group whose list of fields is yet to be written. */
export interface DraftGroup extends Pick<RowGroup, 'blocks'> {
  readonly parts: Omit<RowGroup['parts'], 'fields'>;
  readonly fields: FieldList;
}

export const withFieldList = (file: SegmentFileWriter, { blocks, parts, fields }: DraftGroup): RowGroup => ({
  blocks,
  parts: { ...parts, fields: file.store((out) => writeFieldList(out, fields)) },
});

/** @param staged holds the groups' columns of fields, their times and their runs */
export function placeColumns(
  file: SegmentFileWriter,
  staged: SegmentFileWriter,
  groups: readonly DraftGroup[],
): RowGroup[] {
  const columns = groups.flatMap(({ fields }) =>
    fieldKinds.flatMap((kind) =>
      [...fields[kind]].flatMap(([name, part]) => (typeof part === 'object' ? { key: `${kind} ${name}`, part } : [])),
    ),
  );
  const inOrder = [
    ...columns.sort((a, b) => Number(a.key > b.key) - Number(a.key < b.key)).map(({ part }) => part),
    ...groups.map(({ parts }) => parts.times),
    ...groups.map(({ parts }) => parts.runs),
  ];
  const placed = new Map(inOrder.map((part) => [part, file.copy(staged, part)]));
  const placeOf = (part: Part): Part => placed.get(part) as Part;
  const moved = (own: ReadonlyMap<string, ListedColumn>): Map<string, ListedColumn> =>
    new Map([...own].map(([name, column]) => [name, typeof column === 'object' ? placeOf(column) : column]));
  return groups.map(({ blocks, parts, fields }) =>
    withFieldList(file, {
      blocks,
      parts: { ...parts, times: placeOf(parts.times), runs: placeOf(parts.runs) },
      fields: { ...fields, ...Object.fromEntries(fieldKinds.map((kind) => [kind, moved(fields[kind])])) },
    }),
  );
}
