/** Diagnose: this node asks the others for their reports, as a client would, and concludes the findings. */
import { LogboomError } from '../../../lib/base/errors.js';
import type { Clock } from '../../../lib/base/ports/clock.js';
import { metadataPartition } from '../../cluster/index.js';
import type {
  DescribeClusterResponse,
  DescribeMembershipResponse,
  DiagnoseResponse,
  Partition,
} from '../../../lib/proto/generated/logboom/v1/cluster.js';
import { methods } from '../../../lib/proto/methods.js';
import type { CallContext } from '../common/context.js';
import { withTimeout } from '../common/timeout.js';
import { inResponseOrder } from '../diagnosis/causes.js';
import { diagnose } from '../diagnosis/diagnose.js';
import type { Finding } from '../diagnosis/finding.js';
import type { Forwarding } from '../forwarding/forwarding.js';
import type { ClusterMethods } from './cluster-service.js';
import type { MembershipMethods } from './membership-methods.js';
import type { ReachSurvey } from './reach-survey.js';

export interface DiagnoseParts {
  readonly clock: Clock;
  readonly cluster: ClusterMethods;
  readonly membership: MembershipMethods;
  readonly forwarding: Forwarding;
  readonly reach: ReachSurvey;
  /** Returns the findings of every `NodeService`. */
  readonly serviceFindings: (context: CallContext) => Promise<readonly Finding[]>;
}

export class DiagnoseMethod {
  readonly #parts: DiagnoseParts;

  constructor(parts: DiagnoseParts) {
    this.#parts = parts;
  }

  async diagnose(call: CallContext): Promise<DiagnoseResponse> {
    // No node forwards this method. A caller that claims so would get the view of one node, judged as if it were all.
    const context = { ...call, isForwarded: false };
    const diagnosing = diagnose(
      {
        describe: () => this.#cluster(context),
        partitions: () => this.#partitions(context),
        membership: () => this.#membership(context),
      },
      context.signal,
    );
    const [diagnosed, ofServices] = await Promise.all([diagnosing, this.#parts.serviceFindings(context)]);
    const findings = inResponseOrder([...diagnosed.findings, ...ofServices], diagnosed.cluster.nodes.length);
    return { ...diagnosed, findings };
  }

  async #cluster(context: CallContext): Promise<DescribeClusterResponse> {
    const { cluster, reach } = this.#parts;
    const [encoded, reaches] = await Promise.all([
      cluster.describeCluster({ ownView: false }, context),
      reach.collect(context),
    ]);
    const described = methods.DescribeCluster.response.decode(encoded);
    const nodes = described.nodes.map((node) => ({ ...node, reach: reaches.get(node.id) }));
    return { ...described, nodes, slotPartitions: [] };
  }

  async #partitions(context: CallContext): Promise<readonly Partition[]> {
    const { response } = methods.ListPartitions;
    // The codec fills in the fields that are left out for a replica that does not respond.
    const { metadata, partitions } = response.decode(
      response.encode(await this.#parts.cluster.listPartitions(context)),
    );
    return metadata === undefined ? partitions : [metadata, ...partitions];
  }

  async #membership(context: CallContext): Promise<DescribeMembershipResponse> {
    const { clock, forwarding, membership } = this.#parts;
    const { name, request, response } = methods.DescribeMembership;
    const local = async (): Promise<Buffer> => response.encode(await membership.describe());
    const atLeader = forwarding.ofPartition({ name, isIdempotent: true }, metadataPartition, local);
    const late = (waitedMs: number): LogboomError =>
      new LogboomError('DEADLINE_EXCEEDED', `the metadata leader did not answer within ${waitedMs} ms`);
    const ask = (signal: AbortSignal): Promise<Buffer> => atLeader(request.encode({}), { ...context, signal });
    return response.decode(await withTimeout(clock, context, late, ask));
  }
}
