/**
 * The table of a topic's settings. The API, the client, the command line, the HTTP routes, Kafka's configs, the operator and
 * docs/reference/topic-settings.md derive their fields from it. CONTRIBUTING.md describes how to add a setting.
 *
 * Every command loads this file, so it imports no library.
 */
import {
  fifthFeatureLevel,
  requireFeatureLevel,
  secondFeatureLevel,
  sixthFeatureLevel,
  thirdFeatureLevel,
} from './feature-level.js';

/** The value of each kind that means "not set". A change removes a setting by giving this value. */
const unsetValues = { duration: 0, size: 0, rate: 0, boolean: false, text: '' };

export type TopicSettingKind = keyof typeof unsetValues;

interface Feature {
  readonly level: number;
  /** The subject of the server's error "... needs feature level 3". */
  readonly subject: string;
  /** The object of the client's error "topic web did not take the ...". */
  readonly noun: string;
}

interface TopicSetting {
  /** A duration is in milliseconds, a size in bytes, and a rate in bytes per second. */
  readonly kind: TopicSettingKind;
  /** The meaning of the setting, in Markdown, for the reference page. */
  readonly description: string;
  /** The feature that the cluster must support, or undefined if every release has the setting. */
  readonly feature: Feature | undefined;
  /** Whether responses omit the setting while it is not set. This is `optional` in the proto's StreamConfig. */
  readonly isOptional: boolean;
  /** Whether `client.streams` and `logboom stream` accept the setting too. */
  readonly isForStreams: boolean;
  /** The flag of `logboom topic`, in commander's syntax. */
  readonly flag: string;
  readonly flagHelp: string;
  /** The name of the Kafka topic config, or undefined if there is none. Only a number can have one. */
  readonly kafkaConfig: string | undefined;
  /** The key below a LogPipeline's `spec.retention`, or undefined if there is none. Only a duration or a size can have one. */
  readonly operatorKey: string | undefined;
}

const features = {
  indexSwitch: { level: secondFeatureLevel, subject: 'switching the search index off', noun: 'index switch' },
  eventTime: { level: thirdFeatureLevel, subject: "a topic's time setting", noun: 'time setting' },
  localLimits: { level: thirdFeatureLevel, subject: 'a limit of local history', noun: 'limit of local history' },
  rateLimit: { level: thirdFeatureLevel, subject: "a topic's rate limit", noun: 'rate limit' },
  protection: { level: fifthFeatureLevel, subject: "a topic's protection", noun: 'protection' },
  keepAll: { level: fifthFeatureLevel, subject: 'a topic that keeps every record', noun: 'keep-all setting' },
  kafkaConfigs: { level: sixthFeatureLevel, subject: "storing Kafka's configs", noun: 'Kafka configs' },
} satisfies Record<string, Feature>;

/** The keys are the names in the client and in the generated proto types. JSON output has the settings in this order. */
export const topicSettings = {
  retentionAgeMs: {
    kind: 'duration',
    description: 'Records older than this, by append time, are deleted.',
    feature: undefined,
    isOptional: false,
    isForStreams: true,
    flag: '--retention-age <duration>',
    flagHelp: 'delete records older than this; 0 means no limit',
    kafkaConfig: 'retention.ms',
    operatorKey: 'age',
  },
  retentionBytes: {
    kind: 'size',
    description: "A shard's oldest batches are deleted while its stored (compressed) size exceeds this.",
    feature: undefined,
    isOptional: false,
    isForStreams: true,
    flag: '--retention-bytes <size>',
    flagHelp: 'delete the oldest batches when the stored (compressed) size exceeds this; 0 means no limit',
    kafkaConfig: 'retention.bytes',
    operatorKey: 'bytes',
  },
  indexDisabled: {
    kind: 'boolean',
    description:
      'Search builds [no index](../overview/topics.md#switch-the-search-index-off) of the topic. `--index off` sets it.',
    feature: features.indexSwitch,
    isOptional: false,
    isForStreams: false,
    flag: '--index <state>',
    flagHelp: 'whether search keeps an index of it (default: on)',
    kafkaConfig: undefined,
    operatorKey: undefined,
  },
  time: {
    kind: 'text',
    description:
      'How the [event time](../send/time.md) is found in lines that are sent without one: `auto`, `dmy`, `mdy` or `ymd`.',
    feature: features.eventTime,
    isOptional: true,
    isForStreams: false,
    flag: '--time <mode>',
    flagHelp: 'find the event time in lines that are sent without one',
    kafkaConfig: undefined,
    operatorKey: undefined,
  },
  timeZone: {
    kind: 'text',
    description: 'The zone of event times that name none: an IANA name, or an offset such as `+05:30`.',
    feature: features.eventTime,
    isOptional: true,
    isForStreams: false,
    flag: '--time-zone <zone>',
    flagHelp: 'time zone for times without one, such as Europe/Berlin; none removes it',
    kafkaConfig: undefined,
    operatorKey: undefined,
  },
  localAgeMs: {
    kind: 'duration',
    description: 'Sealed history older than this is kept [only in the snapshot repository](../operate/tiering.md).',
    feature: features.localLimits,
    isOptional: true,
    isForStreams: true,
    flag: '--local-age <duration>',
    flagHelp: 'keep older history only in the snapshot repository; 0 means no limit',
    kafkaConfig: 'local.retention.ms',
    operatorKey: 'localAge',
  },
  localBytes: {
    kind: 'size',
    description:
      "A shard's oldest sealed history is kept only in the snapshot repository while the shard would take more than this on a disk.",
    feature: features.localLimits,
    isOptional: true,
    isForStreams: true,
    flag: '--local-bytes <size>',
    flagHelp: 'keep the oldest history only there when a disk would hold more than this; 0 means no limit',
    kafkaConfig: 'local.retention.bytes',
    operatorKey: 'localBytes',
  },
  rateLimit: {
    kind: 'rate',
    description:
      'The [rate](../operate/limits.md) at which senders may append to the whole topic, before compression. Each shard gets an equal share.',
    feature: features.rateLimit,
    isOptional: true,
    isForStreams: false,
    flag: '--rate-limit <rate>',
    flagHelp: 'slow senders down to this for the whole topic, such as 5MB/s; none removes it',
    kafkaConfig: undefined,
    operatorKey: undefined,
  },
  protected: {
    kind: 'boolean',
    description:
      'The topic is [protected](../overview/topics.md#protect-a-topic) against deletion and shorter retention. `--protected on` sets it.',
    feature: features.protection,
    isOptional: true,
    isForStreams: false,
    flag: '--protected <state>',
    flagHelp: 'refuse deletion and shorter retention',
    kafkaConfig: undefined,
    operatorKey: undefined,
  },
  keepAll: {
    kind: 'boolean',
    description:
      "The topic [keeps every record](../send/kafka.md#compacted-topics), and takes no retention. `--keep-all on` and Kafka's `cleanup.policy=compact` set it.",
    feature: features.keepAll,
    isOptional: true,
    isForStreams: false,
    flag: '--keep-all <state>',
    flagHelp: "forbid retention; this is Kafka's cleanup.policy=compact, and frees nothing",
    kafkaConfig: undefined,
    operatorKey: undefined,
  },
  kafkaConfigs: {
    kind: 'text',
    description: 'The configs that Kafka clients have set, which are stored to be read back.',
    feature: features.kafkaConfigs,
    isOptional: true,
    isForStreams: false,
    flag: '',
    flagHelp: '',
    kafkaConfig: undefined,
    operatorKey: undefined,
  },
} as const satisfies Record<string, TopicSetting>;

type Table = typeof topicSettings;

export type TopicSettingName = keyof Table;

export type TopicSettingValue<Name extends TopicSettingName> = (typeof unsetValues)[Table[Name]['kind']];

/** The names of the settings whose entries in the table match `Entry`. */
export type TopicSettingsWith<Entry> = {
  [Name in TopicSettingName]: Table[Name] extends Entry ? Name : never;
}[TopicSettingName];

/** Values for some settings. In a change, an undefined setting keeps its value. */
export type TopicSettings<Names extends TopicSettingName = TopicSettingName> = {
  readonly [Name in Names]?: TopicSettingValue<Name> | undefined;
};

type OptionalName = TopicSettingsWith<{ isOptional: true }>;

type ReportedSettings = { readonly [Name in Exclude<TopicSettingName, OptionalName>]: TopicSettingValue<Name> } & {
  readonly [Name in OptionalName & PublicSettingName]?: TopicSettingValue<Name>;
};

export const topicSettingNames = Object.keys(topicSettings) as readonly TopicSettingName[];

export type PublicSettingName = Exclude<TopicSettingName, 'kafkaConfigs'>;

/** Kafka's configs are stored and passed on like a setting, but only the Kafka listener offers them to users. */
export const publicSettingNames: readonly PublicSettingName[] = topicSettingNames.filter(
  (name) => name !== 'kafkaConfigs',
);

export const unsetValueOf = (name: TopicSettingName): TopicSettingValue<TopicSettingName> =>
  unsetValues[topicSettings[name].kind];

export const optionalSettingNames = topicSettingNames.filter(
  (name): name is OptionalName => topicSettings[name].isOptional,
);

export const streamSettingNames = topicSettingNames.filter(
  (name): name is TopicSettingsWith<{ isForStreams: true }> => topicSettings[name].isForStreams,
);

export const numericSettingNames = topicSettingNames.filter(
  (name): name is TopicSettingsWith<{ kind: 'duration' | 'size' | 'rate' }> => unsetValueOf(name) === 0,
);

export const localLimitNames = ['localAgeMs', 'localBytes'] as const;

export type LocalLimitSettings = TopicSettings<(typeof localLimitNames)[number]>;

/** Returns whether a local limit is set, which allows the repository to hold the only copy of the history. */
export const isTiered = ({ localAgeMs = 0, localBytes = 0 }: LocalLimitSettings): boolean =>
  localAgeMs > 0 || localBytes > 0;

export const retentionNames = ['retentionAgeMs', 'retentionBytes'] as const;

/** Returns whether `change` lowers one of the named limits, or sets one where there was none. */
export const lowersLimit = (
  before: TopicSettings,
  change: TopicSettings,
  names: readonly TopicSettingsWith<{ kind: 'duration' | 'size' }>[],
): boolean => names.some((name) => (change[name] || Infinity) < (before[name] || Infinity));

export const shortensRetention = (before: TopicSettings, change: TopicSettings): boolean =>
  lowersLimit(before, change, retentionNames);

/** Returns whether the settings both keep every record and limit the retention, which no topic may. */
export const contradictsKeepAll = (settings: TopicSettings): boolean =>
  settings.keepAll === true && retentionNames.some((name) => settings[name]);

/** Every listing of topics carries their Kafka configs. */
export const kafkaConfigsBytesMax = 8192;

/** Returns the snake_case name that a field has in proto/ and in the HTTP API. */
export const protoFieldOf = (name: string): string => name.replaceAll(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`);

/** Builds an object with a property for each name. `valueOf` must return a value of that setting's kind. */
export function mapSettings<Name extends TopicSettingName>(
  names: readonly Name[],
  valueOf: (name: Name) => TopicSettingValue<Name> | undefined,
): TopicSettings<Name> {
  return Object.fromEntries(names.map((name) => [name, valueOf(name)])) as TopicSettings<Name>;
}

/**
 * Copies the named settings. The call compiles only if the type of `source` declares each of them, even the optional ones, so a
 * request or an options type cannot silently lack a setting.
 */
export function pickSettings<Source extends TopicSettings, Name extends TopicSettingName & keyof Source>(
  source: Source,
  names: readonly Name[],
): Pick<Source, Name> {
  return Object.fromEntries(names.map((name) => [name, source[name]])) as Pick<Source, Name>;
}

export const hasAnySetting = (change: TopicSettings, names: readonly TopicSettingName[] = topicSettingNames): boolean =>
  names.some((name) => change[name] !== undefined);

/** Returns whether the creator of a topic leaves its retention to the server. A limit of 0 is a choice too. */
export const leavesRetentionOpen = (settings: TopicSettings): boolean => !hasAnySetting(settings, retentionNames);

/** Drops the properties that are undefined, 0, false or empty. */
export function withoutUnset<Values extends TopicSettings>(values: Values): Partial<Values> {
  return Object.fromEntries(Object.entries(values).filter(([, value]) => Boolean(value))) as Partial<Values>;
}

/** Returns the public settings as responses have them: an optional setting is present only if it is set, and the others always are. */
export function reportedSettings(values: TopicSettings = {}): ReportedSettings {
  const names = publicSettingNames.filter((name) => !topicSettings[name].isOptional || values[name]);
  return mapSettings(names, (name) => values[name] ?? unsetValueOf(name)) as ReportedSettings;
}

/** @throws LogboomError FEATURE_LEVEL_UNSUPPORTED if a cluster at `level` cannot store the setting */
export function requireSettingLevel(name: TopicSettingName, level: number): void {
  const { feature } = topicSettings[name];
  if (feature !== undefined) requireFeatureLevel(feature.subject, feature.level, level);
}

/** @throws LogboomError FEATURE_LEVEL_UNSUPPORTED if `change` sets one of `names` that a cluster at `level` cannot store */
export function requireSettingLevels(
  change: TopicSettings | undefined,
  names: readonly TopicSettingName[],
  level: number,
): void {
  for (const name of names) if (change?.[name]) requireSettingLevel(name, level);
}
