/** Parses the written form of pipelines (docs/send/agent.md) from plain data to `PipelineSpec`. */
import { timeChoices } from '../../lib/parsers/event-time/finder.js';
import { tracePresets } from '../../lib/parsers/traces.js';
import { checkParsing } from './check-parsing.js';
import { ConfigField, FieldError } from './field.js';
import type { EventTime, Mask, MultilineSpec, ParserSpec, PipelineSpec } from './pipeline.js';
import { readContainersSource, readFilesSource, readJournaldSource, readListenerSource } from './sources.js';
import { readConfiguredLabels, readName, readPath, readTopic, type LocalPlace } from './values.js';

const sourceKeys = ['files', 'containers', 'syslog', 'lumberjack', 'journald'] as const;
const pipelineKeys = ['name', 'topic', 'labels', ...sourceKeys, 'multiline', 'parser', 'time', 'drop', 'mask'] as const;
const underFiles = 'put it under "files", as in files: {paths: /var/log/*.log, exclude: debug.log}';
const pipelineHints = {
  ...Object.fromEntries(['paths', 'path', 'exclude', 'encoding', 'start'].map((key) => [key, underFiles])),
  ...Object.fromEntries(['source', 'input', 'type'].map((key) => [key, `write one of ${sourceKeys.join(', ')}`])),
  groups: 'it is for `logboom pipeline apply`; an agent names its "group" at the top of its file',
  stream: 'did you mean topic?',
  format: 'did you mean parser?',
  timeZone: 'write time: {mode: auto, zone: ZONE}',
  recordsField: 'write parser: {json: {recordsField: NAME}}',
  timestamp: 'did you mean time?',
  redact: 'did you mean mask?',
};

/**
 * @param place the location of an agent's own configuration. Without one, paths must be absolute and no module can be
 *   named.
 * @throws LogboomError CONFIGURATION_INVALID, whose message begins with the field
 */
export function parsePipeline(value: unknown, place?: LocalPlace): PipelineSpec {
  return readPipeline(new ConfigField(value), place);
}

/** Reads pipelines that will run together, and rejects duplicate names and listen addresses. */
export function readPipelines(fields: readonly ConfigField[], place?: LocalPlace): PipelineSpec[] {
  const pipelines: PipelineSpec[] = [];
  for (const field of fields) {
    const pipeline = readPipeline(field, place);
    const { name, source } = pipeline;
    for (const other of pipelines) {
      if (other.name === name) throw new FieldError([...field.path, 'name'], `another pipeline is named ${name} too`);
      const isTaken = 'listen' in source && 'listen' in other.source && other.source.listen === source.listen;
      if (isTaken && !source.listen.endsWith(':0'))
        throw new FieldError([...field.path, source.type], `pipeline ${other.name} listens on ${source.listen} too`);
    }
    pipelines.push(pipeline);
  }
  return pipelines;
}

function readPipeline(field: ConfigField, place: LocalPlace | undefined): PipelineSpec {
  const fields = field.fields(pipelineKeys, pipelineHints);
  const { name, topic, labels, multiline, parser, time, drop, mask } = fields;
  const [type, second] = sourceKeys.filter((key) => fields[key] !== undefined);
  const source = type && fields[type];
  if (!source) field.refuse(`a pipeline needs a source: one of ${sourceKeys.join(', ')}`);
  if (second) fields[second]?.refuse(`this pipeline has the source "${type}"; begin another with "- name:"`);
  const pipeline: PipelineSpec = {
    name: readName(name ?? field.refuse('a pipeline needs a "name"')),
    topic: readTopic(topic ?? field.refuse('a pipeline needs a "topic"')),
    labels: readConfiguredLabels(labels),
    source:
      type === 'files'
        ? readFilesSource(source, place)
        : type === 'containers'
          ? readContainersSource(source)
          : type === 'journald'
            ? readJournaldSource(source, place)
            : readListenerSource(type, source),
    multiline: multiline && readMultiline(multiline),
    parser: parser && readParser(parser, place),
    time: time && readTime(time),
    drop: drop && rulesOf(drop).map(readPattern),
    mask: mask && rulesOf(mask).map(readMask),
  };
  if (pipeline.topic.startsWith('logboom.')) topic?.refuseValue('begins with "logboom.", as only system topics do');
  if (type === 'journald') {
    multiline?.refuse('is for files and containers; each entry of the journal is one record');
    if (pipeline.parser?.type === 'json' && pipeline.parser.recordsField !== undefined)
      parser?.refuse('a records field is for files and containers; each entry of the journal is one record');
    if (pipeline.parser?.type === 'csv' && !pipeline.parser.columns)
      parser?.refuse('the journal has no header row; name the columns, as in {csv: {columns: [level, text]}}');
  }
  if ('listen' in pipeline.source)
    (multiline ?? parser ?? time)?.refuse(`is for files and containers; ${type} brings its own records and fields`);
  if (!parser && pipeline.time?.field !== undefined)
    time?.refuse('needs a "parser", which finds the field; or write "time: auto"');
  try {
    checkParsing(pipeline);
  } catch (error) {
    if (!(error instanceof FieldError)) field.refuse((error as Error).message);
    throw new FieldError([...field.path, ...error.path], error.problem);
  }
  return pipeline;
}

const rulesMax = 100;

export function rulesOf(field: ConfigField): ConfigField[] {
  const rules = field.items();
  if (rules.length < 1 || rules.length > rulesMax) field.refuse(`needs 1 to ${rulesMax} patterns`);
  return rules;
}

/** YAML reads 0123 as 123, and `|` leaves a line break at the end. A pattern that differs by that would silently let secrets pass. */
export function readPattern(field: ConfigField): string {
  const pattern = field.text();
  if (typeof field.value !== 'string') field.refuseValue("is not text; put the pattern in 'single quotes'");
  if (/\p{Cc}/u.test(pattern))
    field.refuse("has a line break or a control character; write it on one line in 'single quotes', with \\n or \\t");
  return pattern;
}

/** Accepts a pattern, or `{pattern, with}`. */
export function readMask(field: ConfigField): Mask {
  const hints = { regex: 'did you mean pattern?', replace: 'did you mean with?', replacement: 'did you mean with?' };
  const given = field.isMap ? field.fields(['pattern', 'with'], hints) : { pattern: field };
  return {
    pattern: readPattern(given.pattern ?? field.refuse('needs a "pattern"')),
    replacement: given.with?.text({ mayBeEmpty: true, lengthMax: 100 }) ?? '***',
  };
}

const multilineTimeoutMs = 1000;

function readMultiline(field: ConfigField): MultilineSpec {
  if (!field.isMap) return { preset: readPresets(field), timeoutMs: multilineTimeoutMs };
  const { preset, start, timeout } = field.fields(['preset', 'start', 'timeout'], {
    pattern: 'the pattern of a first line is "start"',
  });
  if (!preset === !start) field.refuse('needs either "preset" or "start"');
  const timeoutMs = timeout?.durationMs(10, 3_600_000) ?? multilineTimeoutMs;
  return preset ? { preset: readPresets(preset), timeoutMs } : { start: start?.text(), timeoutMs };
}

/** Accepts `java`, `[java, python]` or `java, python`. The order does not matter, and a list of one is its name. */
function readPresets(field: ConfigField): MultilineSpec['preset'] {
  const given = field.items().flatMap((item) => {
    if (/[^\w\s,]/.test(item.text())) item.refuseValue("is not a preset; write a pattern as {start: '...'}");
    const names = item.text().match(/\w+/g) ?? [];
    return names.map((name) => new ConfigField(name, item.path).word(tracePresets));
  });
  const presets = tracePresets.filter((preset) => given.includes(preset));
  if (presets.length === 0) field.refuse(`names no preset; write some of ${tracePresets.join(', ')}`);
  return presets.length === 1 ? presets[0] : presets;
}

const parserTypes = ['json', 'logfmt', 'csv', 'regex', 'nginx', 'apache', 'syslog', 'module'] as const;

/** Accepts a parser's name, such as `json`, or a map with its options, such as `{nginx: FORMAT}`. */
function readParser(field: ConfigField, place: LocalPlace | undefined): ParserSpec {
  const hint = 'write "parser: json", or "parser: {regex: PATTERN}"';
  const given = field.isMap ? field.fields(parserTypes, { type: hint }) : undefined;
  const [type, second] = given ? parserTypes.filter((key) => given[key]) : [field.word(parserTypes)];
  if (type === undefined || second !== undefined) field.refuse(`needs exactly one parser; ${hint}`);
  const options = given?.[type]?.value === null ? undefined : given?.[type];
  switch (type) {
    case 'json': {
      const recordsField = options?.fields(['recordsField']).recordsField?.line();
      return recordsField === undefined ? { type } : { type, recordsField };
    }
    case 'logfmt':
    case 'syslog':
      if (options && !(options.isMap && options.entries().length === 0))
        options.refuse(`has no options; write "parser: ${type}"`);
      return { type };
    case 'csv': {
      const { columns, delimiter } = options?.fields(['columns', 'delimiter']) ?? {};
      if (columns && !Array.isArray(columns.value)) columns.refuseValue('is not a list, such as [time, level, text]');
      const separator = delimiter?.text();
      return {
        type,
        columns: columns?.items().map((column) => column.line()),
        delimiter: separator === 'tab' || separator === '\\t' ? '\t' : separator,
      };
    }
    case 'regex':
      return { type, pattern: (options ?? field.refuse("needs its pattern: {regex: '(?<level>\\w+) .*'}")).text() };
    case 'nginx':
    case 'apache':
      return { type, format: options?.text() ?? 'combined' };
    case 'module':
      if (!place) field.refuse("a module can be named only in an agent's own configuration, never from the server");
      return { type, path: readPath(options ?? field.refuse('needs its file: {module: ./parse.mjs}'), place) };
  }
}

/** Accepts `auto`, the name of a field, or `{mode, field, layout, zone}`. */
function readTime(time: ConfigField): EventTime {
  const hints = { format: 'did you mean layout?', timezone: 'did you mean zone?' };
  const isMode = timeChoices.some((word) => word === time.value);
  const { mode, field, layout, zone } = time.isMap
    ? time.fields(['mode', 'field', 'layout', 'zone'], hints)
    : { mode: isMode ? time : undefined, field: isMode ? undefined : time };
  if (!field && (layout || !(mode ?? zone)))
    time.refuse('needs "field", the name of the parsed field that has the time');
  if (mode?.word(timeChoices) === 'none') field?.refuse('cannot be used with the mode none; remove one of them');
  return { mode: mode?.word(timeChoices), field: field?.line(), layout: layout?.text(), zone: zone?.line() };
}

/** Returns the same text for equal pipelines, however they were written. */
export function canonicalJson(pipeline: PipelineSpec): string {
  // The readers above give every object its keys in one order.
  return JSON.stringify(pipeline);
}
