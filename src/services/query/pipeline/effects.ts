/** What each stage reads and writes. A list may name too much, which costs only speed, but never too little. */
import { labelName } from '../common/records.js';
import type { LabelAssignment, LabelFilter, LineCondition, Stage } from '../common/syntax.js';
import { errorDetailsLabel, errorLabel, extractedSuffix, isErrorLabel } from './stage.js';
import { tokensOf, type TemplateToken } from './templates/tokens.js';
import { TemplateError } from './templates/values.js';

/** The parts of an entry that are not one label have names which no label can have. */
export const theLine = '#line';
export const allLabels = '#labels';
/** Whether the entry's error is that of a JSON line which is cut short. A comparison asks before it fails. */
const isCutShort = '#cut';

export const errorLabels: readonly string[] = [errorLabel, errorDetailsLabel];

export interface Effects {
  readonly reads: readonly string[];
  /** Whether the part may differ after the stage. The error that the stage itself gives is left to `fails`. */
  writes(part: string): boolean;
  /** Whether nothing of the part is left after the stage, so that earlier stages need not make it. */
  removes(part: string): boolean;
  /** A template of only text and labels fails on nothing but the limit of its size. */
  readonly fails: 'never' | 'on-size' | 'on-input';
}

const never = (): boolean => false;
const none: Effects = { reads: [], writes: never, removes: never, fails: 'never' };

/** @param isSet whether every record has a value of its own under this name, which no parser replaces */
export function effectsOf(stage: Stage, isSet: (name: string) => boolean = never): Effects {
  switch (stage.type) {
    case 'line-filter':
      return { ...none, reads: [theLine] };
    case 'label-filter': {
      const reads = withErrorPair(namesInFilter(stage.filter));
      return converts(stage.filter)
        ? { ...none, reads: [...reads, isCutShort], fails: 'on-input' }
        : { ...none, reads };
    }
    case 'decolorize':
      return { ...none, reads: [theLine], writes: (part) => part === theLine };
    case 'drop':
    case 'keep':
      return effectsOfDrop(stage);
    case 'line-format':
      return { ...effectsOfTemplates([stage.template]), writes: (part) => part === theLine };
    case 'label-format':
      return effectsOfAssignments(stage.assignments);
    default:
      return effectsOfParser(stage, isSet);
  }
}

export const namesInFilter = (filter: LabelFilter): string[] =>
  'left' in filter
    ? [...namesInFilter(filter.left), ...namesInFilter(filter.right)]
    : [filter.type === 'line' ? theLine : filter.name];

/** Returns the stage if it is a line filter, or the line filters among the conditions of a label filter. */
export function lineFiltersIn(part: Stage | LabelFilter): LineCondition['stage'][] {
  if ('left' in part) return [...lineFiltersIn(part.left), ...lineFiltersIn(part.right)];
  if (part.type === 'label-filter') return lineFiltersIn(part.filter);
  if (part.type === 'line') return [part.stage];
  return part.type === 'line-filter' ? [part] : [];
}

const converts = (filter: LabelFilter): boolean =>
  'left' in filter
    ? converts(filter.left) || converts(filter.right)
    : !['text', 'ip', 'line', 'field'].includes(filter.type);

/** The details come and go with their error, so whoever reads one depends on both. */
export const withErrorPair = (names: readonly string[]): readonly string[] =>
  names.some(isErrorLabel) ? [...names, ...errorLabels] : names;

function effectsOfParser(stage: Stage, isSet: (name: string) => boolean): Effects {
  const names = parsedNamesOf(stage);
  const canFail = stage.type === 'logfmt' ? stage.isStrict : stage.type === 'json' || stage.type === 'unpack';
  return {
    ...none,
    // An entry keeps its first error, so a parser's own depends on the earlier ones.
    reads: canFail ? [theLine, ...errorLabels] : [theLine],
    writes(part) {
      if (part === theLine) return stage.type === 'unpack';
      if (part === isCutShort || isErrorLabel(part)) return canFail;
      if (part === allLabels || part.endsWith(extractedSuffix)) return true;
      return !isSet(part) && (names?.includes(part) ?? true);
    },
    fails: canFail ? 'on-input' : 'never',
  };
}

/** Returns undefined if the names depend on the line. */
function parsedNamesOf(stage: Stage): string[] | undefined {
  if ('extractions' in stage && stage.extractions.length > 0) return stage.extractions.map(({ name }) => name);
  if (!('expression' in stage)) return undefined;
  return [...stage.expression.matchAll(/<(\w+)>/g)].map(([, name = '']) => labelName(name));
}

/** Returns the names in a `drop` or `keep`, with those that it compares. */
export const namesListedIn = ({ labels }: Stage & { readonly type: 'drop' | 'keep' }): string[] =>
  labels.map((label) => (typeof label === 'string' ? label : label.name));

function effectsOfDrop(stage: Stage & { readonly type: 'drop' | 'keep' }): Effects {
  const { type, labels } = stage;
  const always = labels.filter((label) => typeof label === 'string');
  const listed = namesListedIn(stage);
  if (type === 'keep') {
    const isLabel = (part: string): boolean => part !== theLine && part !== isCutShort && !isErrorLabel(part);
    return {
      ...none,
      writes: (part) => isLabel(part) && !always.includes(part),
      removes: (part) => isLabel(part) && !listed.includes(part),
    };
  }
  const compared = listed.filter((name) => !always.includes(name));
  return { ...none, reads: withErrorPair(compared), writes: among([...listed, allLabels]), removes: among(always) };
}

/** Returns a test for the labels, and for the parts that change with them. */
function among(names: readonly string[]): (part: string) => boolean {
  const parts = new Set(names);
  if (parts.has(errorLabel)) parts.add(errorDetailsLabel);
  if (parts.has(errorDetailsLabel)) parts.add(isCutShort);
  return (part) => parts.has(part);
}

function effectsOfAssignments(assignments: readonly LabelAssignment[]): Effects {
  const renamed = assignments.flatMap((each) => ('from' in each ? [each.from] : []));
  const fields = assignments.flatMap((each) => ('field' in each ? [each.field.name] : []));
  const templates = effectsOfTemplates(assignments.flatMap((each) => ('template' in each ? [each.template] : [])));
  return {
    ...templates,
    reads: withErrorPair([...renamed, ...fields, ...templates.reads]),
    writes: among([...assignments.map(({ name }) => name), ...renamed, allLabels]),
  };
}

function effectsOfTemplates(sources: readonly string[]): Effects {
  if (sources.length === 0) return none;
  const templates = sources.map(inputsOf);
  return {
    ...none,
    reads: withErrorPair(templates.flatMap(({ reads }) => reads)),
    fails: templates.every(({ isPlain }) => isPlain) ? 'on-size' : 'on-input',
  };
}

export interface TemplateInputs {
  readonly reads: readonly string[];
  /** The result depends only on single labels: not on the line, a time or the set of all labels. */
  readonly isOfLabels: boolean;
  /** The template has only text, labels and the line. */
  readonly isPlain: boolean;
}

export function inputsOf(template: string): TemplateInputs {
  const tokens = tokensIfValid(template);
  const reads = new Set<string>();
  let readsTime = false;
  for (const { kind, text } of tokens) {
    if (kind === 'field') reads.add(text === '.' ? allLabels : text.slice(1));
    else if (kind === 'variable' && text === '$') reads.add(allLabels);
    else if (kind === 'name' && text === '__line__') reads.add(theLine);
    else readsTime ||= kind === 'name' && (text === '__timestamp__' || text === 'now');
  }
  const isPlain = tokens.every(({ kind, text }, at) => {
    if (kind === 'field' || (kind === 'name' && text === '__line__')) return tokens[at - 1]?.kind === 'open';
    return kind === 'text' || kind === 'open' || kind === 'close' || kind === 'stop';
  });
  return { reads: [...reads], isOfLabels: !readsTime && !reads.has(allLabels) && !reads.has(theLine), isPlain };
}

/** The stage's compiler reports an invalid template, with the place of the mistake. */
function tokensIfValid(template: string): TemplateToken[] {
  try {
    return tokensOf(template, (_, problem) => new TemplateError(problem));
  } catch (error) {
    if (error instanceof TemplateError) return [];
    throw error;
  }
}
