/** Parses the written form of a pipeline's source. */
import { findTimeZone } from '../../lib/parsers/time/time-zone.js';
import type { ConfigField } from './field.js';
import type { ContainerSelector, ContainersSource, FilesSource, JournaldSource, ListenerSource } from './pipeline.js';
import { byKey, readEncoding, readExclusion, readGlob, readListenAddress, readPath } from './values.js';
import type { LocalPlace } from './values.js';

export function readFilesSource(field: ConfigField, place: LocalPlace | undefined): FilesSource {
  const { paths, exclude, encoding, start } = field.isMap
    ? field.fields(['paths', 'exclude', 'encoding', 'start'], { include: 'the globs to read are "paths"' })
    : { paths: field };
  const globs = paths?.items().map((glob) => readGlob(glob, place)) ?? [];
  if (globs.length === 0) field.refuse('names no file; give "paths" a glob, such as /var/log/app/*.log');
  return {
    type: 'files',
    paths: globs,
    exclude: exclude?.items().map((glob) => readExclusion(glob, place)) ?? [],
    encoding: encoding && readEncoding(encoding),
    start: start?.word(['beginning', 'end']) ?? 'beginning',
  };
}

const selectorKeys = ['env', 'labels', 'namespaces', 'names'] as const;

export function readContainersSource(field: ConfigField): ContainersSource {
  const hints = Object.fromEntries(selectorKeys.map((key) => [key, 'put it under "include" or "exclude"']));
  if (!field.isMap && field.value !== 'all')
    field.refuse('write "all", or choose containers with "include" and "exclude"');
  const { include, exclude, paths, excludePaths, encoding } = field.isMap
    ? field.fields(['include', 'exclude', 'paths', 'excludePaths', 'encoding'], hints)
    : {};
  const source: ContainersSource = {
    type: 'containers',
    include: readSelector(include),
    exclude: readSelector(exclude),
    paths: paths?.items().map((glob) => readGlob(glob, undefined)) ?? [],
    excludePaths: excludePaths?.items().map((glob) => readExclusion(glob, undefined)) ?? [],
    encoding: encoding && readEncoding(encoding),
  };
  if (source.paths.length === 0) {
    if (source.excludePaths.length > 0) excludePaths?.refuse('needs "paths": without them, stdout and stderr are read');
    encoding?.refuse('needs "paths": stdout and stderr are always UTF-8');
  }
  return source;
}

function readSelector(field: ConfigField | undefined): ContainerSelector {
  const { env, labels, namespaces, names } = field?.fields(selectorKeys) ?? {};
  const patternsByKey = (map: ConfigField): Record<string, string> =>
    Object.fromEntries(
      map
        .entries()
        .sort(byKey)
        .map(([key, value]) => [key, value.line({ mayBeEmpty: true })]),
    );
  const patterns = (list: ConfigField): string[] => someItems(list).map((item) => item.line());
  return {
    ...(env && { env: patternsByKey(env) }),
    ...(labels && { labels: patternsByKey(labels) }),
    ...(namespaces && { namespaces: patterns(namespaces) }),
    ...(names && { names: patterns(names) }),
  };
}

const priorities = ['emerg', 'alert', 'crit', 'err', 'warning', 'notice', 'info', 'debug'] as const;
const prioritySynonyms = { emergency: 'emerg', critical: 'crit', error: 'err', warn: 'warning' } as const;
const unitSuffix = /\.(service|socket|target|device|mount|automount|swap|timer|path|slice|scope)$/;

export function readJournaldSource(field: ConfigField, place: LocalPlace | undefined): JournaldSource {
  if (!field.isMap && field.value !== 'all')
    field.refuse('write "all", or a map with any of "directory", "units", "priority" and "matches"');
  const { directory, units, priority, matches, start } = field.isMap
    ? field.fields(['directory', 'units', 'priority', 'matches', 'start'], {
        path: 'did you mean directory?',
        level: 'did you mean priority?',
      })
    : {};
  return {
    type: 'journald',
    directory: directory && readPath(directory, place).replace(/(?<=.)\/$/, ''),
    units: units ? someItems(units).map(readUnit) : [],
    priority: priority && readPriority(priority),
    matches: matches ? readMatches(matches) : {},
    start: start?.word(['beginning', 'end']) ?? 'beginning',
  };
}

function someItems(list: ConfigField): ConfigField[] {
  return list.items().length > 0 ? list.items() : list.refuse('is empty; leave it out');
}

/** The name `nginx` means `nginx.service`, as it does to systemctl. */
function readUnit(field: ConfigField): string {
  const unit = field.line();
  if (!/^[\w:.@\\*-]+$/.test(unit))
    field.refuseValue('is not one unit, such as nginx.service or docker-*; write several as a list');
  return unit.includes('*') || unitSuffix.test(unit) ? unit : `${unit}.service`;
}

function readPriority(field: ConfigField): number {
  return /^\d+$/.test(field.text()) ? field.count(0, 7) : priorities.indexOf(field.word(priorities, prioritySynonyms));
}

/** Accepts a list of `FIELD=value`, as journalctl takes them, or a map. */
function readMatches(field: ConfigField): Record<string, string[]> {
  const split = (item: ConfigField): [string, ConfigField] => {
    const [, name, value] = /^([^=]+)=(.*)$/.exec(item.line()) ?? [];
    return [name ?? item.refuseValue('is not FIELD=value, such as _TRANSPORT=kernel'), item.with(value)];
  };
  const matches: Record<string, string[]> = {};
  for (const [name, values] of field.isMap ? field.entries() : someItems(field).map(split)) {
    if (!/^[A-Z_][A-Z\d_]{0,63}$/.test(name))
      values.with(name).refuseValue('is not a field of the journal; those are in capitals, such as SYSLOG_IDENTIFIER');
    (matches[name] ??= []).push(...someItems(values).map((value) => value.line({ mayBeEmpty: true })));
  }
  return Object.fromEntries(Object.entries(matches).sort(byKey));
}

export function readListenerSource(type: ListenerSource['type'], field: ConfigField): ListenerSource {
  const { listen, tls, udp, timeZone } = field.isMap
    ? field.fields(['listen', 'tls', 'udp', 'timeZone'])
    : { listen: field };
  if (type === 'lumberjack') (udp ?? timeZone)?.refuse('is only for syslog');
  if (timeZone && !findTimeZone(timeZone.line()))
    timeZone.refuseValue('is not a time zone, such as local, UTC, +05:30 or Europe/Berlin');
  return {
    type,
    listen: readListenAddress(listen ?? field.refuse('needs "listen", such as 127.0.0.1:5514')),
    ...(tls && { tls: tls.flag() }),
    ...(udp && { udp: udp.flag() }),
    ...(timeZone && { timeZone: timeZone.line() }),
  };
}
