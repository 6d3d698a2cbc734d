/** The steps that `topic update` and `stream update` share: the dry run, the questions, and the notes. */
import { isLogboomError } from '../../../lib/base/errors.js';
import {
  contradictsKeepAll,
  hasAnySetting,
  localLimitNames,
  lowersLimit,
  mapSettings,
  publicSettingNames,
  retentionNames,
  shortensRetention,
  type TopicSettings,
} from '../../../lib/base/topic-settings.js';
import { formatDurationMs } from '../../../lib/base/units.js';
import type { LogboomClient, StreamInfo, TopicInfo } from '../../../client/index.js';
import { asksBeforeDeleting, confirm, type AskOptions } from '../../common/ask.js';
import { printResult, type CommandContext } from '../../common/context.js';
import { plural } from '../../common/format.js';
import {
  forecastRetention,
  recordsIn,
  shardsOf,
  unknownForecast,
  type RetentionForecast,
} from '../deletion/forecast.js';
import { prepareDeletion } from '../deletion/prepare-deletion.js';
import { stateWarnings } from '../deletion/state-warnings.js';
import { changeNotes, changesLocalLimits } from './stream-tiers.js';

type Info = StreamInfo | TopicInfo;

/** A retention of at most this age empties a topic before anybody notices, even if no record is that old yet. */
const imminentMs = 3_600_000;

interface SettingsChange<Changed extends Info> {
  readonly settings: TopicSettings;
  readonly get: () => Promise<Changed>;
  readonly update: () => Promise<Changed>;
  readonly describe: (info: Changed) => string;
}

interface Prepared {
  readonly forecast?: Partial<RetentionForecast> | undefined;
  readonly notes: readonly string[];
}

export async function changeSettings<Changed extends Info>(
  client: LogboomClient,
  context: CommandContext,
  options: AskOptions & { readonly dryRun?: boolean },
  { settings, get, update, describe }: SettingsChange<Changed>,
): Promise<void> {
  if (options.dryRun) {
    const before = await get();
    const { deletes, text } = await forecastRetention(client, before, settings, context.signal);
    const value = { ...before, dryRun: true, retentionDeletes: deletes };
    await printResult(context, value, `nothing was changed; retention would delete ${text}`);
    for (const note of tierNotes(before, settings)) context.note(`with this change, ${note}`);
    if (isProtectedFrom(before, settings)) context.note(`${before.name} is protected, and would refuse this change`);
    if (breaksKeepAll(before, settings)) context.note('a topic that keeps every record would refuse a retention');
    if (shortensRetention(before, settings))
      for (const warning of await stateWarnings(client, shardsOf(before), context.signal)) context.note(warning);
    return;
  }
  const { forecast, notes }: Prepared = hasAnySetting(settings, [...retentionNames, ...localLimitNames])
    ? await get().then(
        (before) => prepare(client, context, options, before, settings),
        (error: unknown) => prepareBlindly(client, context, options, error, settings),
      )
    : { notes: [] };
  const info = await update();
  await printResult(context, { ...info, retentionDeletes: forecast?.deletes }, describe(info));
  if (forecast) context.note(`retention will delete ${forecast.text}`);
  for (const note of notes) context.note(note);
}

const isProtectedFrom = (before: Info, settings: TopicSettings): boolean =>
  before.protected === true && shortensRetention(before, settings);

const breaksKeepAll = (before: Info, settings: TopicSettings): boolean =>
  contradictsKeepAll(mapSettings(publicSettingNames, (name) => settings[name] ?? before[name]));

const tierNotes = (before: Info, settings: TopicSettings): string[] =>
  changesLocalLimits(settings) ? changeNotes(before, shardsOf(before), settings) : [];

async function prepare(
  client: LogboomClient,
  context: CommandContext,
  options: AskOptions,
  before: Info,
  settings: TopicSettings,
): Promise<Prepared> {
  const shards = shardsOf(before);
  // The server refuses these changes, so there is nothing to ask.
  if (isProtectedFrom(before, settings) || breaksKeepAll(before, settings) || shards.length !== before.shardCount)
    return { notes: [] };
  if (lowersLimit(before, settings, localLimitNames) && asksBeforeDeleting(context, options))
    await confirmLocalLimits(client, context, before, settings);
  const notes = tierNotes(before, settings);
  if (!hasAnySetting(settings, retentionNames)) return { notes };
  const count = (): Promise<Partial<RetentionForecast>> =>
    forecastRetention(client, before, settings, context.signal).catch(unknownForecast);
  const forecast = await count();
  if (!shortensRetention(before, settings)) return { forecast, notes };
  const question = retentionQuestion(before, settings, forecast);
  const wayBack = await prepareDeletion(client, context, options, { question, shards });
  // The records have aged during the question and the snapshot.
  return { forecast: await count(), notes: [...notes, ...wayBack] };
}

/** A topic that lacks a shard cannot be described, and the update mends that. */
async function prepareBlindly(
  client: LogboomClient,
  context: CommandContext,
  options: AskOptions,
  error: unknown,
  settings: TopicSettings,
): Promise<Prepared> {
  const isFinal = !isLogboomError(error) || ['STREAM_NOT_FOUND', 'PERMISSION_DENIED'].includes(error.reason);
  if (isFinal || (changesLocalLimits(settings) && error.reason !== 'TOPIC_SHARD_MISSING')) throw error;
  if (!hasAnySetting(settings, retentionNames)) return { notes: [] };
  const forecast = unknownForecast(error);
  if (!shortensRetention({}, settings)) return { forecast, notes: [] };
  const question = `Retention will delete ${forecast.text}\nContinue?`;
  return { forecast, notes: await prepareDeletion(client, context, options, { question, shards: undefined }) };
}

function retentionQuestion(
  before: Info,
  { retentionAgeMs }: TopicSettings,
  { deletes, text }: Partial<RetentionForecast>,
): string | undefined {
  const total = recordsIn(shardsOf(before));
  if (total > 0 && retentionAgeMs && retentionAgeMs <= imminentMs)
    return (
      `A retention of ${formatDurationMs(retentionAgeMs)} will delete all ${plural(total, 'record')} of ${before.name} within that time.\n` +
      'Later records may expire before a snapshot has them. Continue?'
    );
  return deletes?.records === 0 ? undefined : `Retention will delete ${text}. Continue?`;
}

/** Local limits choose records much as retention does, so its forecast serves as an estimate. */
async function confirmLocalLimits(
  client: LogboomClient,
  context: CommandContext,
  before: Info,
  { localAgeMs = 0, localBytes = 0 }: TopicSettings,
): Promise<void> {
  const limits = { retentionAgeMs: localAgeMs, retentionBytes: localBytes };
  const { deletes } = await forecastRetention(client, before, limits, context.signal).catch(unknownForecast);
  if (deletes?.records === 0) return;
  const count = deletes === undefined ? 'An unknown number of records' : `About ${plural(deletes.records, 'record')}`;
  await confirm(
    context,
    `${count} of ${before.name} will leave the disks, and the snapshot repository will have their only copy. Continue?`,
  );
}
