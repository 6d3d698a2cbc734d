/** A pipeline, as it is after validation: a source, how its lines become records, and a topic. */
import type { TimeMode } from '../../lib/parsers/event-time/finder.js';

export interface PipelineSpec {
  readonly name: string;
  readonly topic: string;
  /** Added to the labels of its sources. */
  readonly labels: Readonly<Record<string, string>>;
  readonly source: FilesSource | ContainersSource | JournaldSource | ListenerSource;
  readonly multiline?: Multiline | undefined;
  readonly parser?: Parser | undefined;
  readonly time?: EventTime | undefined;
  /** Regular expressions. A record that one of them matches is not sent. */
  readonly drop?: readonly string[] | undefined;
  readonly mask?: readonly Mask[] | undefined;
}

export interface Mask {
  /** A regular expression. Its named groups are replaced, or all that it matches if it has none. */
  readonly pattern: string;
  readonly replacement: string;
}

export interface FilesSource {
  readonly type: 'files';
  /** Globs. */
  readonly paths: readonly string[];
  readonly exclude: readonly string[];
  readonly encoding?: string | undefined;
  /** Where to begin in the files that are there when the pipeline first runs. */
  readonly start: 'beginning' | 'end';
}

export interface ContainersSource {
  readonly type: 'containers';
  /** A container must match all of this. */
  readonly include: ContainerSelector;
  /** A container must match none of this. */
  readonly exclude: ContainerSelector;
  /** Globs of files inside the container. Without any, its stdout and stderr are read. */
  readonly paths: readonly string[];
  readonly excludePaths: readonly string[];
  readonly encoding?: string | undefined;
}

/** Values are patterns, in which `*` stands for any text. Of a list, one must match. */
export interface ContainerSelector {
  readonly env?: Readonly<Record<string, string>> | undefined;
  readonly labels?: Readonly<Record<string, string>> | undefined;
  readonly namespaces?: readonly string[] | undefined;
  readonly names?: readonly string[] | undefined;
}

/** An entry must meet `units`, `priority` and `matches`. */
export interface JournaldSource {
  readonly type: 'journald';
  /** Without one, the journal of this machine is read. */
  readonly directory?: string | undefined;
  /** Patterns, in which `*` stands for any text. One must match, if there are any. */
  readonly units: readonly string[];
  /** The least severe that is taken, from 0 (emerg) to 7 (debug). */
  readonly priority?: number | undefined;
  /** Each of these fields must have one of its values. */
  readonly matches: Readonly<Record<string, readonly string[]>>;
  /** Where to begin when the pipeline first runs. */
  readonly start: 'beginning' | 'end';
}

/** Where journald keeps the journal of its machine: on the disk, and in memory. */
export const systemJournalDirectories: readonly string[] = ['/var/log/journal', '/run/log/journal'];

export interface ListenerSource {
  readonly type: 'syslog' | 'lumberjack';
  /** HOST:PORT */
  readonly listen: string;
  /** False keeps TCP plain although the agent has a certificate. */
  readonly tls?: boolean | undefined;
  /** Only syslog has UDP. It is on by default, unless TCP uses TLS. */
  readonly udp?: boolean | undefined;
  /** The zone of syslog times that name none. */
  readonly timeZone?: string | undefined;
}

export interface Multiline {
  /** Exactly one of `preset` and `start`. */
  readonly preset?: 'java' | 'python' | 'go' | undefined;
  /** A regular expression that matches the first line of a record. */
  readonly start?: string | undefined;
  /** A record is complete when its source has been silent for so long. */
  readonly timeoutMs: number;
}

export type Parser =
  /** `recordsField` is the key of the list of events in a wrapper. */
  | { readonly type: 'json'; readonly recordsField?: string | undefined }
  | { readonly type: 'logfmt' | 'syslog' }
  | { readonly type: 'csv'; readonly columns?: readonly string[] | undefined; readonly delimiter?: string | undefined }
  | { readonly type: 'regex'; readonly pattern: string }
  /** The text of `log_format` or `LogFormat`, or the name of a format that the program ships with. */
  | { readonly type: 'nginx' | 'apache'; readonly format: string }
  /** Only in an agent's own configuration. */
  | { readonly type: 'module'; readonly path: string };

export interface EventTime {
  /** Without a mode and a field, the format's own time or the topic's setting applies. */
  readonly mode?: TimeMode | 'none' | undefined;
  readonly field?: string | undefined;
  /** As for strptime, or the name of a common layout. Without one, the layout is recognised. */
  readonly layout?: string | undefined;
  /** For times that name no zone. */
  readonly zone?: string | undefined;
}
