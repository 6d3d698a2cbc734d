/**
 * Many JSON keys give the name `a_b`: `a_b`, `a-b`, `a.b`, and `b` within `a`. If a group has only one of them, and no
 * array or object there, the name's column is also what `| json x="a.b"` or `| json x="[\"a-b\"]"` extracts.
 */
import { labelName } from '../../common/records.js';
import { spellingOf, type ListedColumn } from '../field-list.js';

export class KeySpellings {
  /** A name that has several spellings, or is that of an array or object, has none here. */
  readonly #byName = new Map<string, string | undefined>();

  /** @param key the keys of the field and its parents, joined by dots */
  add(key: string, depth: number): void {
    const name = labelName(key);
    const spelling = spellingOf(key, depth);
    this.#byName.set(name, !this.#byName.has(name) || this.#byName.get(name) === spelling ? spelling : undefined);
    for (let dot = key.indexOf('.'); dot >= 0; dot = key.indexOf('.', dot + 1))
      this.exclude(labelName(key.slice(0, dot)));
  }

  exclude(name: string): void {
    this.#byName.set(name, undefined);
  }

  addTo(compoundKeys: Map<string, ListedColumn>): void {
    for (const [name, spelling] of this.#byName) if (compoundKeys.has(name)) compoundKeys.set(name, spelling);
  }
}
