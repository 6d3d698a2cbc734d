/** Helpers for the stream configuration in the commands that create and update streams and shards. */
import type { HeaderField, HeaderReader } from '../../../lib/base/header-reader.js';
import type { StreamConfig } from '../common/types.js';
import type { ConfigChange, StreamsCommand } from './commands.js';

/** Sets `indexDisabled` only if it is true, to match a configuration that was loaded from the store. */
export function changedConfig(config: StreamConfig, change: ConfigChange): StreamConfig {
  const indexDisabled = change.indexDisabled ?? config.indexDisabled;
  return {
    retentionAgeMs: change.retentionAgeMs ?? config.retentionAgeMs,
    retentionBytes: change.retentionBytes ?? config.retentionBytes,
    ...(indexDisabled === true && { indexDisabled }),
  };
}

export function isSameConfig(left: StreamConfig, right: StreamConfig): boolean {
  return (
    left.retentionAgeMs === right.retentionAgeMs &&
    left.retentionBytes === right.retentionBytes &&
    (left.indexDisabled ?? false) === (right.indexDisabled ?? false)
  );
}

/** The last field of a header, since feature level 2. A command that does not use it is written as at level 1. */
export function encodeIndexSwitch(command: StreamsCommand): readonly HeaderField[] {
  if ('config' in command) return command.config.indexDisabled === true ? [true] : [];
  return 'indexDisabled' in command && command.indexDisabled !== undefined ? [command.indexDisabled] : [];
}

/** @param command as decoded from the fields before the switch */
export function withIndexSwitch(command: StreamsCommand, header: HeaderReader): StreamsCommand {
  if (!('config' in command) && command.type !== 'update-stream' && command.type !== 'update-shard') return command;
  const indexDisabled = header.trailingBoolean();
  if (indexDisabled === undefined) return command;
  return 'config' in command
    ? { ...command, config: { ...command.config, indexDisabled } }
    : { ...command, indexDisabled };
}
