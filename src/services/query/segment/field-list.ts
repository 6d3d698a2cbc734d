/** The part of a group that names its columns of fields. */
import { SegmentUnreadable } from '../../../lib/base/ports/segment-codec.js';
import type { RowGroup } from './directory.js';
import type { SegmentFile } from './segment-file.js';
import { noCode, unknownCode } from './values.js';
import { unreadable, type Part, type PartReader, type PartWriter } from './part.js';

/**
 * The origins of fields. `detected_level` is among the attributes. Each parser has a column `__error__`, which is
 * unknown for the lines that it has not read to their end; its other columns say nothing of those.
 *
 * `compoundKeys` has no values. A name is unknown there if the JSON column differs from what `| json name="name"`
 * gives: a line has an array or an object under that key, or another key that gives the name. If that other key is the
 * only one, the name has its spelling instead (`KeySpellings` in write/field-columns.ts).
 */
export const fieldKinds = ['attributes', 'json', 'logfmt', 'compoundKeys'] as const;
export type FieldKind = (typeof fieldKinds)[number];

/** No field has this name. Its column is that of all fields which have none of their own. */
export const otherFields = '';

/**
 * From derived version 3 on, `compoundKeys` has this prefix before each name under which a line of JSON or logfmt has an array or
 * several values. The prefix alone stands for any name.
 */
export const oddPrefix = '#';

export const spellingOf = (key: string, depth: number): string => `${depth} ${key}`;

/** A column that is the same in all rows needs no part. */
export type ListedColumn = string | Part | undefined;

export type FieldList = Readonly<Record<FieldKind, ReadonlyMap<string, ListedColumn>>> & {
  /** outline.ts describes this part. */
  readonly outline?: Part | undefined;
};

export const listsAttribute = ({ attributes }: FieldList, name: string): boolean =>
  attributes.has(name) || attributes.get(otherFields) !== '';

const forms = { none: noCode, unknown: unknownCode, text: 2, part: 3 };

export function writeFieldList(out: PartWriter, list: FieldList): void {
  for (const kind of fieldKinds) {
    out.number(list[kind].size);
    for (const [name, column] of list[kind]) {
      out.sized(Buffer.from(name));
      if (column === undefined || column === '') out.number(column === '' ? forms.none : forms.unknown);
      else if (typeof column === 'string') {
        out.number(forms.text);
        out.sized(Buffer.from(column));
      } else {
        out.number(forms.part);
        out.part(column);
      }
    }
  }
  if (list.outline !== undefined) out.part(list.outline);
}

/** @throws SegmentUnreadable */
export const fieldListOf = (file: SegmentFile, { parts }: RowGroup): FieldList =>
  file.decoded(parts.fields, 8, readFieldList);

/** Returns the parts of a field's columns, in the groups whose lists need no request. */
export function columnsNamed(file: SegmentFile, kind: FieldKind, name: string): Part[] {
  try {
    return file.directory.groups
      .filter(({ parts }) => file.has(parts.fields))
      .map((group) => fieldListOf(file, group)[kind].get(name))
      .filter((column) => typeof column === 'object');
  } catch (error) {
    // A damaged list must fail only the searches that need its group.
    if (error instanceof SegmentUnreadable) return [];
    throw error;
  }
}

/** @throws SegmentUnreadable */
export function readFieldList(input: PartReader): FieldList {
  const readColumn = (): ListedColumn => {
    const form = input.atMost(forms.part);
    if (form === forms.part) return input.part();
    return form === forms.text ? input.text() : form === forms.none ? '' : undefined;
  };
  const readColumns = (): Map<string, ListedColumn> => {
    const columns = new Map<string, ListedColumn>();
    for (let left = input.count(); left > 0; left -= 1) columns.set(input.text(), readColumn());
    if (!columns.has(otherFields)) throw unreadable('a group says nothing of its other fields');
    return columns;
  };
  const list = { attributes: readColumns(), json: readColumns(), logfmt: readColumns(), compoundKeys: readColumns() };
  return input.left > 0 ? { ...list, outline: input.part() } : list;
}
