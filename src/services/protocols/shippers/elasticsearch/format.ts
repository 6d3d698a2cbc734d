/** The body of a bulk request: for each item a line with its action and, except for `delete`, a line with its document. */
import { LogboomError } from '../../../../lib/base/errors.js';
import { JsonScanner } from '../../../../lib/parsers/common/json-scanner.js';
import { rangeEquals } from '../../../../lib/parsers/json-fields.js';
import { countMalformed } from '../../common/malformed.js';
import { JsonRecordMapper } from '../../http/records/json-records.js';
import { jsonProblemOf } from '../common/documents.js';
import { indexSetter, type ItemFormat, type Rejections } from '../common/split.js';

/** An item's kind is the place of its action in this list. */
export const actions: readonly string[] = ['index', 'create', 'update', 'delete'];
const update = 2;
const remove = 3;
const actionKeys = actions.map((name) => Buffer.from(name));
const indexKey = Buffer.from('_index');
const actionNestingMax = 8;
const expectedAction = 'expected an action such as {"index":{"_index":"logs"}}';
const appendOnly = 'a log cannot be updated or deleted from: use the action index or create';

export const bulkFormat: ItemFormat = {
  name: 'elasticsearch',
  split(body, start, items) {
    const lines = new BulkLines(body, start);
    let hasAction = false;
    while (lines.hasLine) {
      const { number } = lines;
      const action = lines.action();
      lines.next();
      if (typeof action === 'string') {
        items.refuse(0, `line ${number}: ${action}`);
        // Senders match statuses to items by position, so the document of a malformed action must not count as an item.
        if (lines.hasLine && typeof lines.action() === 'string') lines.next();
        continue;
      }
      hasAction = true;
      const { kind, index } = action;
      const isMissing =
        !lines.hasLine || lines.repeatsAction || (lines.number > number + 1 && typeof lines.action() !== 'string');
      if (kind >= update) items.refuse(kind, appendOnly);
      else if (isMissing) items.refuse(kind, `line ${number}: the action has no document on the next line`);
      else items.add(index, lines.start, lines.end, kind);
      if (kind !== remove && !isMissing) lines.next();
    }
    if (!hasAction)
      throw new LogboomError(
        'INVALID_ARGUMENT',
        `${expectedAction} on a line of its own before each document, in UTF-8; curl needs --data-binary`,
      );
  },

  decode(body, out, { fields, ranges, indexes }) {
    const records = new JsonRecordMapper(out, fields);
    const setIndex = indexSetter(records, indexes);
    const { scanner } = records;
    const rejections: Rejections = [];
    for (let at = 0; at < ranges.length; at += 2) {
      const start = ranges[at] as number;
      const end = ranges[at + 1] as number;
      setIndex(at / 2);
      if (records.tryUsualLine(body, start, end) >= 0) continue;
      try {
        scanner.reset(body, start, end);
        records.read();
        scanner.finish();
      } catch (error) {
        countMalformed(out);
        records.keep(body.subarray(start, end), jsonProblemOf(error, start));
        continue;
      }
      const problem = records.write();
      if (problem !== undefined) rejections.push([at / 2, `the document is too large: ${problem.message}`]);
    }
    return rejections;
  },
};

interface Action {
  readonly kind: number;
  readonly index: string | undefined;
}

/** Walks the lines that are not blank. */
class BulkLines {
  start = 0;
  end: number;
  number = 1;
  readonly #body: Buffer;
  readonly #scanner = new JsonScanner(actionNestingMax);
  /** Most senders repeat one action line. */
  #last: { readonly line: Buffer; readonly action: Action } | undefined;

  constructor(body: Buffer, start: number) {
    this.#body = body;
    this.end = start;
    this.next();
  }

  get hasLine(): boolean {
    return this.start < this.#body.length;
  }

  get repeatsAction(): boolean {
    return this.#last !== undefined && rangeEquals(this.#body, this.start, this.end, this.#last.line);
  }

  next(): void {
    const body = this.#body;
    let at = this.end;
    for (; at < body.length; at += 1) {
      const byte = body[at];
      if (byte === 10) this.number += 1;
      else if (byte !== 0x20 && byte !== 13 && byte !== 9) break;
    }
    const lineFeed = body.indexOf(10, at);
    this.start = at;
    this.end = lineFeed < 0 ? body.length : lineFeed;
  }

  /** Returns the action of the current line, or why it is none. */
  action(): Action | string {
    const { start, end } = this;
    if (this.#last !== undefined && this.repeatsAction) return this.#last.action;
    try {
      const action = this.#readAction();
      if (typeof action !== 'string') this.#last = { line: this.#body.subarray(start, end), action };
      return action;
    } catch (error) {
      return `${expectedAction}; ${jsonProblemOf(error, start)}`;
    }
  }

  #readAction(): Action | string {
    const scanner = this.#scanner;
    const isKey = (key: Buffer): boolean => rangeEquals(scanner.bytes, scanner.start, scanner.end, key);
    scanner.reset(this.#body, this.start, this.end);
    scanner.enterObject();
    const kind = scanner.nextKey() ? actionKeys.findIndex(isKey) : -1;
    if (kind < 0) return expectedAction;
    let index: string | undefined;
    for (scanner.enterObject(); scanner.nextKey();) {
      const isIndex = isKey(indexKey);
      if (scanner.readValue() !== 'null' && isIndex) index = scanner.text();
    }
    // Elasticsearch ignores the rest of the line, and winston-elasticsearch counts its attempts there.
    while (scanner.nextKey()) scanner.readValue();
    scanner.finish();
    return { kind, index };
  }
}
