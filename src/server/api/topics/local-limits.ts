/** Validates and defaults the limits beyond which a topic's history leaves the disks. */
import { LogboomError } from '../../../lib/base/errors.js';
import { thirdFeatureLevel } from '../../../lib/base/feature-level.js';
import {
  isTiered,
  localLimitNames,
  mapSettings,
  pickSettings,
  requireSettingLevels,
  type LocalLimitSettings,
} from '../../../lib/base/topic-settings.js';
import type { StreamConfig } from '../../../core/streams/index.js';
import type { AgreedSettings } from '../../cluster/index.js';
import { systemTopics } from '../../../lib/base/system-topics.js';

export class LocalLimitPolicy {
  readonly #settings: AgreedSettings;
  readonly #featureLevel: () => number;

  constructor(settings: AgreedSettings, featureLevel: () => number) {
    this.#settings = settings;
    this.#featureLevel = featureLevel;
  }

  /**
   * The node that takes the request checks it too, because a leader of an older release would ignore the limits. Removing one is always
   * allowed.
   *
   * @throws LogboomError FEATURE_LEVEL_UNSUPPORTED, REPOSITORY_NOT_CONFIGURED
   */
  require(change: LocalLimitSettings | undefined): void {
    if (change === undefined || !isTiered(change)) return;
    requireSettingLevels(change, localLimitNames, this.#featureLevel());
    const { snapshots, nodeId } = this.#settings.agreed;
    if (snapshots.repository !== '') return;
    throw new LogboomError(
      'REPOSITORY_NOT_CONFIGURED',
      `A limit of local history needs a snapshot repository for the rest, and node ${nodeId} has none: set snapshots.repository.`,
    );
  }

  /** There is no default during an upgrade, because a default must not keep a topic from being created. */
  defaultOf(topic: string): LocalLimitSettings {
    if (systemTopics.has(topic) || this.#featureLevel() < thirdFeatureLevel) return {};
    return pickSettings(this.#settings.agreed.newTopics, localLimitNames);
  }
}

/** Takes each limit that `config` does not name from `others`. */
export function withLimitsOf(config: StreamConfig, others: LocalLimitSettings): StreamConfig {
  return { ...config, ...mapSettings(localLimitNames, (name) => config[name] ?? others[name]) };
}
