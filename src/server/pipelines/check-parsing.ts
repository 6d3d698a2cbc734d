/**
 * Validates a pipeline's parsing options by compiling them, so that an agent can run every pipeline that the server
 * accepts.
 */
import { accessLogFields } from '../../lib/parsers/access-log.js';
import { readApacheFormat } from '../../lib/parsers/apache-format.js';
import { FormatError, type FieldParser } from '../../lib/parsers/common/fields.js';
import { namesUtc } from '../../lib/parsers/common/log-clock.js';
import { jsonFields } from '../../lib/parsers/json-fields.js';
import { logfmtFields } from '../../lib/parsers/common/logfmt.js';
import { readNginxFormat } from '../../lib/parsers/nginx-format.js';
import { UserRegexp, patternFields } from '../../lib/parsers/pattern.js';
import { syslogFields } from '../../lib/parsers/syslog/fields.js';
import { timeReader, type TimeReader } from '../../lib/parsers/time/time-layout.js';
import { findTimeZone, type TimeZone } from '../../lib/parsers/time/time-zone.js';
import { begins, continues, traceRule, type LineRule } from '../../lib/parsers/traces.js';
import { FieldError, type FieldPath } from './field.js';
import type { EventTime, MultilineSpec, ParserSpec, PipelineSpec } from './pipeline.js';

export type Parsing = Pick<PipelineSpec, 'multiline' | 'parser' | 'time' | 'drop' | 'mask'>;

export interface CompiledRedaction {
  readonly drop: readonly UserRegexp[];
  readonly mask: readonly { readonly pattern: UserRegexp; readonly replacement: string }[];
}

export interface CompiledTime {
  readonly field: string;
  readonly read: TimeReader;
  /** The field's name says that a time without a zone is in UTC. */
  readonly isUtc: boolean;
}

export interface CompiledParsing {
  readonly rule: LineRule | undefined;
  /** This is undefined without a parser, and also for a module and for CSV, whose parser depends on the file. */
  readonly parser: FieldParser | undefined;
  readonly time: CompiledTime | undefined;
  /** In release 0.2.0, `time: ymd` named a field. A field that is named like the mode therefore still gives the time. */
  readonly namesake: CompiledTime | undefined;
  readonly zone: TimeZone;
}

interface CompiledParser {
  readonly parser?: FieldParser;
  /** The field names, if they are known before any line is parsed. */
  readonly names?: readonly string[] | undefined;
  /** The time field and layout that the format itself defines. */
  readonly time?: EventTime | undefined;
}

export const jsonNestingMax = 64;

/** Never loads a module. @throws FieldError */
export function checkParsing(parsing: Parsing): void {
  compileParsing(parsing);
  compileRedaction(parsing);
}

/** Returns undefined for a pipeline that neither drops nor masks. @throws FieldError */
export function compileRedaction({ drop = [], mask = [] }: Parsing): CompiledRedaction | undefined {
  if (drop.length + mask.length === 0) return undefined;
  return {
    drop: drop.map((source, index) => at(['drop', index], () => dropPattern(source))),
    mask: mask.map((rule, index) => ({ ...rule, pattern: at(['mask', index], () => new UserRegexp(rule.pattern)) })),
  };
}

function dropPattern(source: string): UserRegexp {
  const pattern = new UserRegexp(source);
  // `DEBUG|` and `x*` match an empty part of every line.
  if (['', 'a 1', '?'].every((line) => pattern.exec(line)?.[0] === ''))
    throw new FormatError('the regular expression matches every line; look for a stray | or *');
  return pattern;
}

/** @throws FieldError */
export function compileParsing({ multiline, parser, time }: Parsing): CompiledParsing {
  if (multiline !== undefined && parser?.type === 'csv')
    throw new FieldError(
      ['multiline'],
      'cannot be used with CSV, which joins the lines of a quoted cell itself; remove it',
    );
  if (multiline !== undefined && parser?.type === 'json' && parser.recordsField !== undefined)
    throw new FieldError(
      ['multiline'],
      'cannot be used with a records field, since the parser joins lines itself; remove it',
    );
  if (time?.field !== undefined && parser === undefined)
    throw new FieldError(['time'], 'a line has no fields without a parser; add one');
  const compiled = parser === undefined ? {} : at(['parser', parser.type], () => compileParser(parser));
  const zone = zoneNamed(time?.zone);
  return {
    zone,
    rule: multiline && compileRule(multiline),
    parser: compiled.parser,
    time: compileTime(time, compiled),
    namesake: parser && time?.field === undefined ? compileTime({ field: time?.mode }, {}) : undefined,
  };
}

function compileRule({ preset, start }: MultilineSpec): LineRule {
  if (preset !== undefined) return traceRule([preset].flat());
  const pattern = at(['multiline', 'start'], () => new UserRegexp(start ?? ''));
  return (_phase, bytes, from, to) => (pattern.test(bytes.toString('utf8', from, to)) ? begins : continues);
}

function compileParser(parser: ParserSpec): CompiledParser {
  switch (parser.type) {
    case 'json':
      return { parser: jsonFields(jsonNestingMax) };
    case 'logfmt':
      return { parser: logfmtFields() };
    case 'syslog':
      return { parser: syslogFields(), time: { field: 'time' } };
    case 'csv':
      checkCsv(parser);
      return { names: parser.columns };
    case 'regex': {
      const pattern = new UserRegexp(parser.pattern);
      if (pattern.groups.size === 0)
        throw new FormatError('the regular expression has no named group; write (?<name>...) around each field');
      return { parser: patternFields(pattern), names: [...pattern.groups.keys()] };
    }
    case 'nginx':
    case 'apache': {
      const format = parser.type === 'nginx' ? readNginxFormat(parser.format) : readApacheFormat(parser.format);
      const fields = accessLogFields(format);
      return { ...fields, time: format.time && fields.names.includes(format.time.field) ? format.time : undefined };
    }
    case 'module':
      return {};
  }
}

function checkCsv({ columns, delimiter }: ParserSpec & { type: 'csv' }): void {
  if (delimiter !== undefined && !/^[\t !#-~]$/.test(delimiter))
    throw new FieldError(['parser', 'csv', 'delimiter'], 'must be "tab" or one ASCII character other than a quote');
  const repeated = columns?.find((name, index) => columns.indexOf(name) < index);
  if (columns?.length === 0 || repeated !== undefined) {
    const problem = repeated === undefined ? 'is empty; leave it out to use the header' : `names "${repeated}" twice`;
    throw new FieldError(['parser', 'csv', 'columns'], problem);
  }
}

function compileTime(given: EventTime | undefined, { names, time: own }: CompiledParser): CompiledTime | undefined {
  const field = given?.field ?? own?.field;
  if (field === undefined) return undefined;
  if (names?.includes(field) === false)
    throw new FieldError(['time', 'field'], `the parser has no field "${field}"; it has ${names.join(', ')}`);
  const isUtc = namesUtc(field);
  if (given?.layout !== undefined)
    return { field, isUtc, read: at(['time', 'layout'], () => timeReader(given.layout)) };
  try {
    return { field, isUtc, read: timeReader(field === own?.field ? own.layout : undefined) };
  } catch (error) {
    // Apache can log a part of a time, such as the hour alone. The line is parsed all the same.
    if (!(error instanceof FormatError)) throw error;
    return given?.field === undefined ? undefined : { field, isUtc, read: timeReader(undefined) };
  }
}

function zoneNamed(name: string | undefined): TimeZone {
  // The local zone is loaded lazily, because its tables take memory and most timestamps name their own zone.
  let zone = name === undefined ? undefined : findTimeZone(name);
  if (name !== undefined && zone === undefined)
    throw new FieldError(
      ['time', 'zone'],
      `"${name}" is not a time zone; write one such as Europe/Berlin, UTC, +05:30 or local`,
    );
  return (
    zone ?? Object.assign((wallMs: number) => (zone ??= findTimeZone('local') as TimeZone)(wallMs), { id: 'local' })
  );
}

function at<T>(path: FieldPath, compile: () => T): T {
  try {
    return compile();
  } catch (error) {
    throw error instanceof FormatError ? new FieldError(path, error.message) : error;
  }
}
