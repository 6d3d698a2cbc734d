/** The limits beyond which a topic's history leaves the disks: who may set them, and their default. */
import { LogboomError } from '../../../lib/base/errors.js';
import { thirdFeatureLevel } from '../../../lib/base/feature-level.js';
import { isTiered, requireLocalLimitsLevel, type StreamConfig } from '../../../core/streams/index.js';
import type { Configuration } from '../../config/index.js';
import { systemTopics } from './system-topics.js';

type Limits = Pick<StreamConfig, 'localAgeMs' | 'localBytes'>;

export class LocalLimits {
  readonly #configuration: Configuration;
  readonly #featureLevel: () => number;

  constructor(configuration: Configuration, featureLevel: () => number) {
    this.#configuration = configuration;
    this.#featureLevel = featureLevel;
  }

  /**
   * The node that takes the request checks it too, because a leader of an older release would ignore the limits. Removing one is always
   * allowed.
   *
   * @throws LogboomError FEATURE_LEVEL_UNSUPPORTED, REPOSITORY_NOT_CONFIGURED
   */
  require(change: Limits | undefined): void {
    if (change === undefined || !isTiered(change)) return;
    requireLocalLimitsLevel(this.#featureLevel());
    const { snapshots, nodeId } = this.#configuration;
    if (snapshots.repository !== '') return;
    throw new LogboomError(
      'REPOSITORY_NOT_CONFIGURED',
      `A limit of local history needs a snapshot repository for the rest, and node ${nodeId} has none: set snapshots.repository.`,
    );
  }

  /** There is none during an upgrade, because a default must not keep a topic from being created. */
  defaultOf(topic: string): Limits {
    if (systemTopics.has(topic) || this.#featureLevel() < thirdFeatureLevel) return {};
    const { localAgeMs, localBytes } = this.#configuration.newTopics;
    return { localAgeMs, localBytes };
  }
}

/** Takes each limit that `config` does not name from `others`. */
export function withLimitsOf(config: StreamConfig, others: Limits): StreamConfig {
  const { localAgeMs = others.localAgeMs, localBytes = others.localBytes } = config;
  return { ...config, localAgeMs, localBytes };
}
