import { hasAnySetting } from '../../../lib/base/topic-settings.js';
import {
  fencingMismatch,
  isShard,
  onStream,
  overtaken,
  shardClosed,
  storeUpdated,
  type CommandDefinition,
} from './apply-context.js';
import type { UpdateStreamCommand } from './commands.js';
import { refusedByKeepAll } from './keep-all.js';
import { refusedByProtection } from './protection.js';
import { changedConfig } from './stream-config.js';

export const updateStream: CommandDefinition<UpdateStreamCommand> = {
  type: 2,
  version: 1,
  sinceFeatureLevel: 1,
  encode: (command) => [
    command.streamId,
    command.retentionAgeMs ?? null,
    command.retentionBytes ?? null,
    command.fencingToken ?? null,
    command.expectedFencingToken ?? null,
  ],
  decode: (header) => ({
    type: 'update-stream',
    streamId: header.integer(),
    retentionAgeMs: header.optionalInteger(),
    retentionBytes: header.optionalInteger(),
    fencingToken: header.optionalText(),
    expectedFencingToken: header.optionalText(),
  }),
  apply: onStream((stream, command, context) => {
    if (command.expectedFencingToken !== undefined && command.expectedFencingToken !== stream.fencingToken) {
      return fencingMismatch(stream);
    }
    const { kafkaConfigs = '' } = stream.config;
    if ((command.expectedKafkaConfigs ?? kafkaConfigs) !== kafkaConfigs) return overtaken(stream.name);
    const config = changedConfig(stream.config, command);
    const refusal = refusedByProtection(stream, command) ?? refusedByKeepAll(stream.name, config);
    if (refusal !== undefined) return refusal;
    if (hasAnySetting(command) && stream.sharding !== undefined) return isShard(stream, 'update');
    if (stream.isClosed) return shardClosed(stream);
    stream.isAutomatic = undefined;
    stream.config = config;
    stream.fencingToken = command.fencingToken ?? stream.fencingToken;
    return storeUpdated(stream, context);
  }),
};
