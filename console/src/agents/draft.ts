/** What is filled in in the wizard, and the pipeline that it means. */

export const blankDraft = {
  sample: '',
  /** Empty until the user chooses: then it is guessed from the sample. */
  parser: '',
  pattern: '',
  format: '',
  columns: '',
  multiline: '',
  start: '',
  timeField: '',
  layout: '',
  zone: '',
  source: 'files',
  paths: '',
  containers: '',
  name: '',
  topic: '',
  groups: '',
};

/** As `timeField` it stands for `time: auto`. No field can be chosen by a name with a line break. */
export const detectedTime = '\nauto';

export type Draft = Readonly<typeof blankDraft>;

const listOf = (text: string, separator = /,/): string[] =>
  text
    .split(separator)
    .map((item) => item.trim())
    .filter(Boolean);

export function parserOf({ parser, sample }: Draft): string {
  if (parser !== '') return parser;
  const line = sample.trimStart().slice(0, 1000);
  if (line.startsWith('{')) return 'json';
  if (/^\S+ \S+ \S+ \[\d\d\/\w+\/.*?\] "/.test(line)) return 'nginx';
  if (/^([A-Z][a-z]{2} [ \d]\d \d\d:\d\d:\d\d|\d{4}-\d\d-\d\dT\S+) [a-z][\w.-]* [\w./-]+\[\d+\]: /.test(line))
    return 'syslog';
  if (/^[\w.]+=.* [\w.]+=/.test(line)) return 'logfmt';
  // A header of three or more names, with one delimiter.
  return /^"?\p{L}[\p{L}\w .-]*"?([,;\t])("?\p{L}[\p{L}\w .-]*"?(\1|\r?\n)){2,}(?<=\n)/u.test(line) ? 'csv' : 'none';
}

function writtenParser(draft: Draft): unknown {
  const type = parserOf(draft);
  if (type === 'none') return undefined;
  if (type === 'regex') return { regex: draft.pattern };
  if (type === 'csv' && draft.columns.trim() !== '') return { csv: { columns: listOf(draft.columns) } };
  if ((type === 'nginx' || type === 'apache') && draft.format.trim() !== '') return { [type]: draft.format.trim() };
  return type;
}

/** `multiline`, `parser` and `time` of the pipeline. */
export function parsingOf(draft: Draft): Record<'multiline' | 'parser' | 'time', unknown> {
  const { multiline, start, timeField: field, layout, zone } = draft;
  const parser = writtenParser(draft);
  const joins = multiline !== '' && parserOf(draft) !== 'csv';
  const hasTime = field === detectedTime || (parser !== undefined && field !== '');
  const time = field === detectedTime ? { mode: 'auto' } : { field, layout: layout.trim() || undefined };
  return {
    multiline: joins ? (multiline === 'start' ? { start } : multiline) : undefined,
    parser,
    time: hasTime ? { ...time, zone: zone.trim() || undefined } : undefined,
  };
}

/** One a line: a glob may have commas. */
const pathsOf = ({ paths }: Draft): string[] => listOf(paths, /\n/);

export function definitionOf(draft: Draft): { name: string; topic: string; groups: string[] } {
  const names = listOf(draft.containers);
  const containers = names.length === 0 ? 'all' : { include: { names } };
  return {
    name: draft.name.trim(),
    groups: listOf(draft.groups),
    topic: draft.topic.trim() || draft.name.trim(),
    ...(draft.source === 'files' ? { files: pathsOf(draft) } : { containers }),
    ...parsingOf(draft),
  };
}

const shellWord = (word: string): string => (/^[\w./:-]+$/.test(word) ? word : `'${word.replaceAll("'", `'\\''`)}'`);

/** Rotated copies have other names than the file, and must be allowed too. Never the root. */
const placeOf = (glob: string): string => glob.replace(/\/[^/]*$/, '') || `${glob}*`;

/** Starts an agent that may run the pipeline. */
export function agentCommandOf(draft: Draft): string {
  const allowed = draft.source === 'files' ? [...new Set(pathsOf(draft).map(placeOf))] : ['container:stdout'];
  const flags = ['--group', listOf(draft.groups)[0] ?? '', ...allowed.flatMap((path) => ['--allow-path', path])];
  return `logboom agent ${flags.map(shellWord).join(' ')}`;
}
