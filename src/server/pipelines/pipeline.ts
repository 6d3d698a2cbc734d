/** A pipeline, as it is after validation: a source, how its lines become records, and a topic. */
import type { TimeMode } from '../../lib/parsers/event-time/finder.js';
import type { TracePreset } from '../../lib/parsers/traces.js';

export interface PipelineSpec {
  readonly name: string;
  readonly topic: string;
  /** These labels are added to those of the pipeline's sources. */
  readonly labels: Readonly<Record<string, string>>;
  readonly source: FilesSource | ContainersSource | JournaldSource | ListenerSource;
  readonly multiline?: MultilineSpec | undefined;
  readonly parser?: ParserSpec | undefined;
  readonly time?: EventTime | undefined;
  /** A record that matches one of these regular expressions is not sent. */
  readonly drop?: readonly string[] | undefined;
  readonly mask?: readonly Mask[] | undefined;
}

export interface Mask {
  /** A regular expression. Its named groups are replaced, or the whole match if it has none. */
  readonly pattern: string;
  readonly replacement: string;
}

export interface FilesSource {
  readonly type: 'files';
  /** The globs of the files to read. */
  readonly paths: readonly string[];
  readonly exclude: readonly string[];
  readonly encoding?: string | undefined;
  /** The position at which reading begins in the files that exist when the pipeline first runs. */
  readonly start: 'beginning' | 'end';
}

export interface ContainersSource {
  readonly type: 'containers';
  /** A container must match all conditions of this selector. */
  readonly include: ContainerSelector;
  /** A container must match no condition of this selector. */
  readonly exclude: ContainerSelector;
  /** Globs of files inside the container. Without any, its stdout and stderr are read. */
  readonly paths: readonly string[];
  readonly excludePaths: readonly string[];
  readonly encoding?: string | undefined;
}

/** Values are patterns, in which `*` stands for any text. In a list, at least one pattern must match. */
export interface ContainerSelector {
  readonly env?: Readonly<Record<string, string>> | undefined;
  readonly labels?: Readonly<Record<string, string>> | undefined;
  readonly namespaces?: readonly string[] | undefined;
  readonly names?: readonly string[] | undefined;
}

/** An entry must meet `units`, `priority` and `matches`. */
export interface JournaldSource {
  readonly type: 'journald';
  /** Without a directory, the journal of this machine is read. */
  readonly directory?: string | undefined;
  /** Patterns of unit names, in which `*` stands for any text. Unless the list is empty, one must match. */
  readonly units: readonly string[];
  /** The least severe priority that is collected, from 0 (emerg) to 7 (debug). */
  readonly priority?: number | undefined;
  /** Each of these fields must have one of its values. */
  readonly matches: Readonly<Record<string, readonly string[]>>;
  /** The position at which reading begins when the pipeline first runs. */
  readonly start: 'beginning' | 'end';
}

/** The directories of the machine's own journal: the persistent one and the one in memory. */
export const systemJournalDirectories: readonly string[] = ['/var/log/journal', '/run/log/journal'];

export interface ListenerSource {
  readonly type: 'syslog' | 'lumberjack';
  /** The address to listen on, as `HOST:PORT`. */
  readonly listen: string;
  /** False keeps TCP plain although the agent has a certificate. */
  readonly tls?: boolean | undefined;
  /** Only syslog has UDP. It is on by default, unless TCP uses TLS. */
  readonly udp?: boolean | undefined;
  /** The zone of syslog times that name none. */
  readonly timeZone?: string | undefined;
}

export interface MultilineSpec {
  /** Exactly one of `preset` and `start` is set. */
  readonly preset?: TracePreset | readonly TracePreset[] | undefined;
  /** A regular expression that matches the first line of a record. */
  readonly start?: string | undefined;
  /** A record is complete when its source has been silent for this long. */
  readonly timeoutMs: number;
}

export type ParserSpec =
  /** `recordsField` is the key of the list of events in a wrapper. */
  | { readonly type: 'json'; readonly recordsField?: string | undefined }
  | { readonly type: 'logfmt' | 'syslog' }
  | { readonly type: 'csv'; readonly columns?: readonly string[] | undefined; readonly delimiter?: string | undefined }
  | { readonly type: 'regex'; readonly pattern: string }
  /** `format` is the text of `log_format` or `LogFormat`, or the name of a format that the program ships with. */
  | { readonly type: 'nginx' | 'apache'; readonly format: string }
  /** A module is allowed only in an agent's own configuration. */
  | { readonly type: 'module'; readonly path: string };

export interface EventTime {
  /** Without a mode and a field, the format's own time or the topic's setting applies. */
  readonly mode?: TimeMode | 'none' | undefined;
  readonly field?: string | undefined;
  /** A strptime format, or the name of a common layout. Without one, the layout is detected. */
  readonly layout?: string | undefined;
  /** The time zone of timestamps that name none. */
  readonly zone?: string | undefined;
}
