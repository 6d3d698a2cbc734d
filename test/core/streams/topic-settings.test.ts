/** Checks each entry of the table of a topic's settings against the hand-written places that the compiler cannot fully check. */
import { readFileSync } from 'node:fs';
import { describe, expect, test } from 'vitest';
import { parse } from 'yaml';
import { decodeCommand, encodeCommand } from '../../../src/core/streams/commands/codec.js';
import { changedConfig, isSameConfig } from '../../../src/core/streams/commands/stream-config.js';
import { decodeStreamValue, encodeStreamValue } from '../../../src/core/streams/format/index-values.js';
import type { StreamsCommand } from '../../../src/core/streams/index.js';
import { firstFeatureLevel } from '../../../src/lib/base/feature-level.js';
import { asSeq } from '../../../src/lib/base/ids.js';
import {
  kafkaConfigsBytesMax,
  mapSettings,
  protoFieldOf,
  publicSettingNames,
  topicSettingNames,
  topicSettings,
  unsetValueOf,
} from '../../../src/lib/base/topic-settings.js';

const samples = { duration: 60_000, size: 2 ** 40, rate: 5000, boolean: true, text: 'auto' };
const unset = { retentionAgeMs: 0, retentionBytes: 0 };

describe.each(topicSettingNames)('%s', (name) => {
  const { kind, feature } = topicSettings[name];
  const change = mapSettings([name], () => samples[kind]);
  const removal = mapSettings([name], unsetValueOf);
  const config = changedConfig(unset, change);

  test('is set, kept by other changes, and removed', () => {
    expect(config).toStrictEqual({ ...unset, [name]: samples[kind] });
    expect(isSameConfig(config, unset)).toBe(name === 'kafkaConfigs');
    expect(changedConfig(config, {})).toStrictEqual(config);
    expect(changedConfig(config, removal)).toStrictEqual(unset);
  });

  test('is stored in the log from its feature level on', () => {
    const featureLevel = feature?.level ?? firstFeatureLevel;
    const update = {
      type: 'update-stream',
      streamId: 1,
      fencingToken: undefined,
      expectedFencingToken: undefined,
    } as const;
    const commands: StreamsCommand[] = [
      { type: 'create-stream', name: 'web', epoch: 1, config, fencingToken: '', ifNotExists: false, streamsMax: 1 },
      { ...update, ...change },
      { ...update, ...removal },
    ];
    for (const command of commands) {
      expect(decodeCommand(encodeCommand(command, { timeMs: 1, featureLevel })).command).toEqual(command);
      expect(() => encodeCommand(command, { timeMs: 1, featureLevel: featureLevel - 1 })).toThrow(
        `needs feature level ${featureLevel}`,
      );
    }
  });

  test("is stored in the stream's value", () => {
    const positions = { firstSeq: 0, nextSeq: 0, bytesBefore: 0, bytesThrough: 0, lastAppendMs: 0, producerCount: 0 };
    const value = { name: 'web', epoch: 1, createdMs: 1, config, fencingToken: '', forks: [], ...positions };
    for (const each of [value, { ...value, recovery: { belowSeq: 3, beganMs: 2, manifest: 'm' } }])
      expect(decodeStreamValue(encodeStreamValue(each))).toStrictEqual(each);
  });
});

test('all settings are stored together, with and without each of the fields that follow them', () => {
  const all = mapSettings(topicSettingNames, (name) => samples[topicSettings[name].kind]);
  const sharding = { topicId: 7, revision: 2, shardCount: 0, plannedShards: 4, isDeleting: false };
  const positions = { firstSeq: 1, nextSeq: 2, bytesBefore: 3, bytesThrough: 4, lastAppendMs: 5, producerCount: 6 };
  const subsetsOf = (fields: object): object[] =>
    Object.entries(fields).reduce<object[]>(
      (subsets, [name, value]: [string, unknown]) => subsets.flatMap((each) => [each, { ...each, [name]: value }]),
      [{}],
    );
  for (const later of subsetsOf({ protected: true, keepAll: true, kafkaConfigs: 'x'.repeat(kafkaConfigsBytesMax) })) {
    const change = {
      ...all,
      rateShares: 3,
      protected: undefined,
      keepAll: undefined,
      kafkaConfigs: undefined,
      ...later,
    };
    const config = changedConfig(unset, change);
    const creation = { name: 'web', epoch: 7, config, fencingToken: 'f', ifNotExists: true, streamsMax: 9 };
    const commands = [
      ...subsetsOf({ isAutomatic: true, hasUid: true }).flatMap((marks): StreamsCommand[] => [
        { type: 'create-stream', ...creation, ...marks },
        { type: 'create-shard', ...creation, sharding, ...marks },
      ]),
      ...subsetsOf({ expectedKafkaConfigs: 'y'.repeat(kafkaConfigsBytesMax) }).map((expected): StreamsCommand => ({
        type: 'update-stream',
        streamId: 1,
        fencingToken: 'f',
        expectedFencingToken: 'e',
        ...change,
        ...expected,
      })),
      ...subsetsOf({ askedShards: 4 }).map((asked): StreamsCommand => ({
        type: 'update-shard',
        streamId: 1,
        expectedRevision: 1,
        sharding,
        ...change,
        ...asked,
      })),
    ];
    for (const command of commands)
      expect(decodeCommand(encodeCommand(command, { timeMs: 1, featureLevel: 6 })).command).toEqual(command);
    const recovery = { belowSeq: 3, beganMs: 2, manifest: 'm' };
    const flags = { isAutomatic: true, isClosed: true, isKeyed: true };
    for (const fields of subsetsOf({ sharding, recovery, topicUid: 2 ** 53 - 1, askedShards: 256, ...flags })) {
      const forks = [{ epoch: 6, seq: asSeq(1) }];
      const value = { name: 'web', epoch: 7, createdMs: 8, config, fencingToken: 'f', forks, ...positions, ...fields };
      expect(decodeStreamValue(encodeStreamValue(value))).toStrictEqual(value);
    }
  }
});

/** Returns the keys of every map in a YAML file that has the key `marker`. */
function keysBeside(file: string, marker: string): string[][] {
  const found: string[][] = [];
  parse(readFileSync(new URL(`../../../${file}`, import.meta.url), 'utf8'), (_key, value) => {
    if (typeof value === 'object' && value !== null && marker in value) found.push(Object.keys(value));
    return value;
  });
  return found;
}

test('the OpenAPI document has every setting in the bodies that create, update and describe a topic', () => {
  const all: unknown = expect.arrayContaining(publicSettingNames.map(protoFieldOf));
  expect(keysBeside('proto/openapi.yaml', 'index_disabled')).toEqual([all, all, all]);
});

test("the LogPipeline's definition has the settings that the operator takes", () => {
  const keys = topicSettingNames.flatMap((name) => topicSettings[name].operatorKey ?? []);
  expect(keysBeside('deploy/helm/logboom/crds/logpipelines.yaml', 'localAge')).toEqual([keys]);
});
