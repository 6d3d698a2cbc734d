/** Looks at the nodes of a list, and has a cluster formed of some of them: from outside, with the configuration of one. */
import { noLogger } from '../../base/ports/logger.js';
import { noMetrics } from '../../base/ports/metrics.js';
import { supportedFeatureLevel } from '../../metadata/index.js';
import { Links } from '../../transport/index.js';
import { asNodeId } from '../../base/ids.js';
import { nodeEnvironmentParts } from '../../platform/node-environment.js';
import { NodeSecurity } from '../../auth/node-security.js';
import {
  decodeFormationState,
  decodeInitOutcome,
  encodeInitRequest,
  formationMethod,
  initMethod,
  nodeAddress,
  type InitOutcome,
} from './formation-call.js';
import type { LinkHost } from '../../transport/index.js';
import type { Configuration, ListedNode } from '../../config/index.js';
import type { FormationAnswer } from './formation-verdict.js';

const pollTimeoutMs = 2000;
/** A founder asks the other nodes twice, each time for as long as they may take. */
const initTimeoutMs = 15_000;

export class FormationOperator {
  readonly #listed: readonly ListedNode[];
  readonly #links: Links;

  private constructor(listed: readonly ListedNode[], links: Links) {
    this.#listed = listed;
    this.#links = links;
  }

  /**
   * @param configuration of one of the nodes: its list, and its certificate of links
   * @throws LogboomError CONFIGURATION_INVALID
   */
  static async open(configuration: Configuration): Promise<FormationOperator> {
    const environment = { ...nodeEnvironmentParts, logger: noLogger, metrics: noMetrics };
    const { linkTls: tls } = await NodeSecurity.open(environment, configuration);
    const host: LinkHost = {
      identity: () => ({
        nodeId: asNodeId(configuration.nodeId),
        incarnation: 'operator',
        clusterId: undefined,
        featureLevel: supportedFeatureLevel,
      }),
      admit: () => undefined,
      deliver: () => {},
      onNodeHeartbeat: () => {},
      onUnreachable: () => {},
    };
    const listen = { host: '127.0.0.1', port: 0 };
    const links = new Links(environment, { listen, host, ...(tls === undefined ? {} : { tls }) });
    return new FormationOperator(configuration.cluster.nodes, links);
  }

  /** What each node of the list says of itself, in its order. */
  poll(): Promise<FormationAnswer[]> {
    return Promise.all(
      this.#listed.map(async (node): Promise<FormationAnswer> => {
        const options = { timeoutMs: pollTimeoutMs };
        const address = nodeAddress(node.linkAddress);
        try {
          const answer = await this.#links.callAt(address, formationMethod, new Uint8Array(0), options);
          return { node, state: decodeFormationState(answer) };
        } catch (error) {
          return { node, failure: error instanceof Error ? error.message : String(error) };
        }
      }),
    );
  }

  /**
   * Has a node try once to form the cluster of the chosen ones, of which it is the lowest.
   *
   * @throws LogboomError INVALID_ARGUMENT when they are no majority of the list; of `Links.callAt`
   */
  async init({ linkAddress }: ListedNode, chosen: readonly number[]): Promise<InitOutcome> {
    const options = { timeoutMs: initTimeoutMs };
    return decodeInitOutcome(
      await this.#links.callAt(nodeAddress(linkAddress), initMethod, encodeInitRequest(chosen), options),
    );
  }

  close(): Promise<void> {
    return this.#links.stop();
  }
}
