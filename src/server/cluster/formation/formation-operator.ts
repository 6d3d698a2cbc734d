/**
 * The operator's client for cluster formation. With one node's configuration, it polls the listed nodes and asks for a
 * cluster to be formed from some of them.
 */
import { noLogger } from '../../../lib/base/ports/logger.js';
import { noMetrics } from '../../../lib/base/ports/metrics.js';
import { supportedFeatureLevel } from '../../../core/metadata/index.js';
import { Links, type LinkHost } from '../../../core/transport/index.js';
import { asNodeId } from '../../../lib/base/ids.js';
import { nodeEnvironmentParts } from '../../../lib/platform/node-environment.js';
import { NodeSecurity } from '../../auth/node-security.js';
import {
  decodeFormationState,
  decodeInitOutcome,
  encodeBody,
  formationMethod,
  initMethod,
  nodeAddress,
  type InitOutcome,
} from './formation-call.js';
import type { Configuration, ListedNode } from '../../config/index.js';
import type { FormationResponse } from './formation-verdict.js';
import { askAll } from './formation.js';

const pollTimeoutMs = 2000;
/** The timeout allows for the founder's two rounds of calls to the other nodes, each of which may run into its timeout. */
const initTimeoutMs = 15_000;

export class FormationOperator {
  readonly #listed: readonly ListedNode[];
  readonly #links: Links;

  private constructor(listed: readonly ListedNode[], links: Links) {
    this.#listed = listed;
    this.#links = links;
  }

  /**
   * @param configuration the configuration of any listed node, which supplies the node list and the certificate for
   *   peer connections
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

  /** Returns the state of each listed node, in list order. */
  poll(): Promise<FormationResponse[]> {
    const options = { timeoutMs: pollTimeoutMs };
    return askAll(this.#listed, async ({ linkAddress }) =>
      decodeFormationState(
        await this.#links.callAt(nodeAddress(linkAddress), formationMethod, new Uint8Array(0), options),
      ),
    );
  }

  /**
   * Asks a node to try once to form the cluster from the chosen nodes. It must have the lowest id among them.
   *
   * @throws LogboomError INVALID_ARGUMENT if they are not a majority of the list; see also `Links.callAt`
   */
  async init({ linkAddress }: ListedNode, chosen: readonly number[]): Promise<InitOutcome> {
    const options = { timeoutMs: initTimeoutMs };
    return decodeInitOutcome(
      await this.#links.callAt(nodeAddress(linkAddress), initMethod, encodeBody({ chosen }), options),
    );
  }

  close(): Promise<void> {
    return this.#links.stop();
  }
}
