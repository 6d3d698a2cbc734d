/** A topic's settings in `logboom topic` and `logboom stream`: their flags, and their rows in `describe`. */
import { Option, type Command } from 'commander';
import { isTiered, mapSettings, topicSettings } from '../../../lib/base/topic-settings.js';
import type {
  PublicSettingName,
  TopicSettingKind,
  TopicSettings,
  TopicSettingValue,
} from '../../../lib/base/topic-settings.js';
import { formatRate } from '../../../lib/base/units.js';
import { timeChoices } from '../../../lib/parsers/event-time/finder.js';
import type { StreamInfo, TopicInfo } from '../../../client/index.js';
import { durationArgument, rateArgument, sizeArgument } from '../../common/context.js';
import { UsageError } from '../../common/failure.js';
import { formatBytes, formatDuration } from '../../common/format.js';
import { diskShareRows, keepsForEver } from './retention-text.js';

type Row = [label: string, value: string];

interface Presentation<Value> {
  readonly choices?: readonly string[];
  /** Converts the flag's argument to the setting's value. A number is parsed according to its kind instead. */
  readonly fromText?: (text: string) => Value;
  /** Returns the rows for `describe`. `sizeSuffix` follows a size that applies to each shard. */
  readonly rows: (info: StreamInfo | TopicInfo, sizeSuffix: string) => Row[];
}

const sizeText = (bytes: number | undefined, suffix: string): string =>
  bytes ? formatBytes(bytes) + suffix : 'no limit';
const emptyIfNone = (text: string): string => (text === 'none' ? '' : text);

const presentations: { readonly [Name in PublicSettingName]: Presentation<TopicSettingValue<Name>> } = {
  retentionAgeMs: {
    rows: (info) => {
      const unlimited = keepsForEver(info) ? 'for ever' : 'no limit';
      return [['retention age', info.retentionAgeMs ? formatDuration(info.retentionAgeMs) : unlimited]];
    },
  },
  retentionBytes: {
    rows: (info, suffix) => [['retention bytes', sizeText(info.retentionBytes, suffix)], ...diskShareRows(info)],
  },
  localAgeMs: {
    rows: (info) =>
      isTiered(info) ? [['local age', info.localAgeMs ? formatDuration(info.localAgeMs) : 'no limit']] : [],
  },
  localBytes: { rows: (info, suffix) => (isTiered(info) ? [['local bytes', sizeText(info.localBytes, suffix)]] : []) },
  rateLimit: {
    rows: ({ rateLimit, shardCount }) => {
      if (rateLimit === undefined) return [];
      const share = shardCount > 1 ? ` (${formatBytes(Math.ceil(rateLimit / shardCount))}/s per shard)` : '';
      return [['rate limit', formatRate(rateLimit) + share]];
    },
  },
  indexDisabled: {
    choices: ['on', 'off'],
    fromText: (state) => state === 'off',
    rows: ({ indexDisabled }) => [['search index', indexDisabled ? 'off' : 'on']],
  },
  time: {
    choices: timeChoices,
    fromText: emptyIfNone,
    rows: ({ time, timeZone }) => [['event time', [time ?? 'as sent', timeZone].filter(Boolean).join(', ')]],
  },
  timeZone: {
    fromText: (zone) => (zone === 'local' ? new Intl.DateTimeFormat().resolvedOptions().timeZone : emptyIfNone(zone)),
    // The row "event time" includes the zone.
    rows: () => [],
  },
  protected: {
    choices: ['on', 'off'],
    fromText: (state) => state === 'on',
    rows: (info) => (info.protected ? [['protected', 'against deletion and shorter retention']] : []),
  },
  keepAll: {
    choices: ['on', 'off'],
    fromText: (state) => state === 'on',
    rows: ({ keepAll }) => (keepAll ? [['keep all', 'on; Kafka clients see "compact", but nothing is freed']] : []),
  },
};

/** All settings, in the order in which the command line shows them. */
export const shownSettingNames = Object.keys(presentations) as readonly PublicSettingName[];

const numberParsers: Record<TopicSettingKind, ((text: string) => number) | undefined> = {
  duration: durationArgument,
  size: sizeArgument,
  rate: rateArgument,
  boolean: undefined,
  text: undefined,
};

export function settingOption(name: PublicSettingName, help: string = topicSettings[name].flagHelp): Option {
  const { flag, kind } = topicSettings[name];
  const { choices } = presentations[name];
  const parser = numberParsers[kind];
  const option = new Option(flag, help);
  if (choices !== undefined) return option.choices(choices);
  return parser === undefined ? option : option.argParser(parser);
}

/** Adds the flags of the settings, except those that the command has already placed earlier in its help. */
export function withSettingFlags(command: Command, names: readonly PublicSettingName[]): Command {
  for (const name of names)
    if (!command.options.some(({ flags }) => flags === topicSettings[name].flag))
      command.addOption(settingOption(name));
  return command;
}

/** Reads the settings from a command's parsed options. A setting whose flag was not given is undefined. */
export function settingsFromFlags(options: object, names: readonly PublicSettingName[]): TopicSettings {
  const parsed = options as Readonly<Record<string, string | number | undefined>>;
  return mapSettings(names, (name) => {
    const value = parsed[settingOption(name).attributeName()];
    const { fromText } = presentations[name];
    return typeof value === 'string' && fromText !== undefined ? fromText(value) : value;
  });
}

export const settingRows = (
  info: StreamInfo | TopicInfo,
  names: readonly PublicSettingName[],
  sizeSuffix = '',
): Row[] => names.flatMap((name) => presentations[name].rows(info, sizeSuffix));

export const settingFlagOf = (name: PublicSettingName): string => `--${settingOption(name).name()}`;

export const nothingToChange = (flags: readonly string[]): UsageError =>
  new UsageError(`nothing to change: give ${flags.slice(0, -1).join(', ')} or ${flags.at(-1)}`);
