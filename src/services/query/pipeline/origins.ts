/**
 * Traces the line and the labels of a stage back to the stored record, which is all that an index knows. effects.ts says
 * whether a stage writes a part, and this file says from what.
 */
import { labelName, topicLabel } from '../common/records.js';
import { decodingsMax } from '../common/searched-text.js';
import type { Stage } from '../common/syntax.js';
import { detectedLevelLabel } from './detected-level.js';
import { effectsOf, theLine } from './effects.js';
import { isDerived, scopeAttributeOf } from './implied.js';
import { parsePath } from './json.js';
import { extractedSuffix, isErrorLabel, type Compilation } from './stage.js';

/** How a line relates to the stored record. */
export interface LineOrigin {
  /** A line is the record's value, that without colours, or made of parts of the record. */
  readonly form: 'stored' | 'plain' | 'parts';
  /** The parts are in the record's texts after at most this many decodings. */
  readonly decodings: number;
  /** The characters that a template has put around the parts. */
  readonly separators: string;
}

/** The places from which a label may have its value. */
export interface LabelOrigin {
  /** The names of labels and attributes. */
  readonly stored: readonly string[];
  /** The names of attributes of an OTLP scope. */
  readonly scoped: readonly string[];
  /** The parsers that may give the label. `key` is its name among the fields of `| json` or `| logfmt`, if it is one. */
  readonly parsed: readonly {
    readonly line: LineOrigin;
    readonly key?: string | undefined;
    readonly isPath?: boolean;
  }[];
}

/** Templates that only put labels between characters which are not letters. */
const plainTemplate = /^[\t -@[-`|~]*(?:\{\{ *\.[a-zA-Z_]\w* *\}\}(?:[\t -@[-`|~]+|$))+$/;
const templateField = /\{\{ *\.(\w+) *\}\}/g;

export class Origins {
  readonly #query: Compilation;
  readonly #stages: readonly Stage[];
  readonly #hasImplied: boolean;
  /** The line that each stage reads, or undefined if it may be any text. */
  readonly #lines: (LineOrigin | undefined)[] = [{ form: 'stored', decodings: 0, separators: '' }];

  constructor(query: Compilation, stages: readonly Stage[], hasImplied: boolean) {
    this.#query = query;
    this.#stages = stages;
    this.#hasImplied = hasImplied;
    for (const [index, stage] of stages.entries()) this.#lines.push(this.#lineAfter(stage, index));
  }

  lineAt(index: number): LineOrigin | undefined {
    return this.#lines[index];
  }

  /** Returns undefined if the label that the stage at this index reads may be any text. */
  labelAt(index: number, name: string): LabelOrigin | undefined {
    const names = new Set([name]);
    const parsed: LabelOrigin['parsed'][number][] = [];
    for (let at = index - 1; at >= 0; at -= 1) {
      const stage = this.#stages[at] as Stage;
      for (const assignment of stage.type === 'label-format' ? stage.assignments.toReversed() : []) {
        if (!names.has(assignment.name)) continue;
        if (!('from' in assignment)) return undefined;
        names.add(assignment.from);
      }
      const line = this.#lines[at];
      for (const source of [...names].flatMap(namesBefore).flatMap((each) => this.#sourcesIn(stage, each))) {
        if (line === undefined || line.separators !== '' || line.decodings === decodingsMax) return undefined;
        parsed.push({ ...source, line });
      }
    }
    const stored = [...names];
    if (stored.some((each) => this.#isComputed(each))) return undefined;
    return { stored, scoped: this.#hasImplied ? stored.flatMap((each) => scopeAttributeOf(each) ?? []) : [], parsed };
  }

  /** The topic counts too: batches do not hold it, and every block of a shard has the same. */
  #isComputed(name: string): boolean {
    return (
      name === topicLabel || name === detectedLevelLabel || isErrorLabel(name) || (this.#hasImplied && isDerived(name))
    );
  }

  #sourcesIn(stage: Stage, name: string): Omit<LabelOrigin['parsed'][number], 'line'>[] {
    switch (stage.type) {
      case 'json':
      case 'logfmt':
        if (stage.extractions.length === 0) return [{ key: name }];
        return stage.extractions
          .filter((extraction) => extraction.name === name)
          .map(({ expression }) => {
            if (stage.type === 'logfmt') return { key: labelName(expression) };
            const path = parsePath(expression, { ...this.#query, position: stage.position });
            const key = path.every((step) => typeof step === 'string') ? labelName(path.join('.')) : undefined;
            return { key, isPath: true };
          });
      case 'regexp':
      case 'pattern':
      case 'unpack':
        return effectsOf(stage).writes(name) ? [{}] : [];
      default:
        return [];
    }
  }

  #lineAfter(stage: Stage, index: number): LineOrigin | undefined {
    const line = this.#lines[index];
    switch (stage.type) {
      case 'decolorize':
        return line === undefined || line.form === 'parts' ? undefined : { ...line, form: 'plain' };
      case 'unpack':
        return line?.separators === '' && line.decodings === 0 ? { ...line, form: 'parts', decodings: 1 } : undefined;
      case 'line-format': {
        // A template that fails leaves the line as it was.
        if (line === undefined || !plainTemplate.test(stage.template)) return undefined;
        let { decodings } = line;
        for (const [, name = ''] of stage.template.matchAll(templateField)) {
          const origin = this.labelAt(index, name);
          if (origin === undefined) return undefined;
          for (const source of origin.parsed) decodings = Math.max(decodings, source.line.decodings + 1);
        }
        return { form: 'parts', decodings, separators: line.separators + stage.template.replaceAll(templateField, '') };
      }
      default:
        return effectsOf(stage).writes(theLine) ? undefined : line;
    }
  }
}

/** A parser adds a suffix to a name that the record has already. */
const namesBefore = (name: string): string[] =>
  name.endsWith(extractedSuffix) ? [name, name.slice(0, -extractedSuffix.length)] : [name];
