/** One release of the chart, handled as its operator would: with Helm and kubectl. */
import path from 'node:path';
import { pause, text, until } from '../../containers/commands.js';
import type { ControlPlane } from '../support/control-plane.js';
import { chartDirectory, programOf } from '../support/programs.js';
import { repository, tags } from './images.js';

export type Access = Pick<ControlPlane, 'kubeconfig' | 'kubectl'>;

export const patienceMs = 300_000;

export interface ClusterStatus {
  readonly cluster_id: string;
  readonly findings: readonly { readonly what: string }[];
  readonly membership: {
    readonly members: readonly { id: number; name: string; zone: string; state: string; replicas: number }[];
    readonly pending: readonly { id: number; kind: string }[];
    readonly placements: readonly { partition: number; replicas: { node: number; role: string; state: string }[] }[];
  } | null;
}

export interface Pod {
  readonly metadata: { readonly name: string; readonly uid: string };
  readonly status: { readonly containerStatuses?: readonly { readonly restartCount: number }[] };
}

/** Five servers are to fit on two cores, with the least memory that the chart allows. */
const small = {
  image: { repository, tag: tags[0], pullPolicy: 'Never' },
  server: {
    resources: { requests: { cpu: '50m', memory: '256Mi' }, limits: { memory: '1Gi' } },
    extraEnv: [{ name: 'AWS_EC2_METADATA_DISABLED', value: 'true' }],
  },
};

/** Its objects are named logboom..., in a namespace of its own. */
export class Release {
  readonly namespace: string;
  readonly #access: Access;

  constructor(access: Access, namespace: string) {
    this.#access = access;
    this.namespace = namespace;
  }

  kubectl(command: string | readonly string[], input?: string): Promise<string> {
    const args = typeof command === 'string' ? command.split(' ') : command;
    return this.#access.kubectl([`--namespace=${this.namespace}`, ...args], input);
  }

  async get<Found>(what: string): Promise<Found> {
    return JSON.parse(await this.kubectl(`get ${what} -o json`)) as Found;
  }

  async servers(): Promise<readonly Pod[]> {
    return (await this.get<{ items: Pod[] }>('pods -l app.kubernetes.io/component=server')).items;
  }

  helm(args: readonly string[], input = ''): Promise<string> {
    const { kubeconfig } = this.#access;
    const home = path.join(path.dirname(kubeconfig), 'helm');
    const env = { ...process.env, HOME: home, KUBECONFIG: kubeconfig, HELM_NAMESPACE: this.namespace };
    return text([programOf('helm', 'helm'), ...args], { env, input: Buffer.from(input), timeoutMs: 3 * patienceMs });
  }

  async install(...settings: readonly string[]): Promise<string> {
    const args = ['install', 'logboom', chartDirectory, '--values=-', '--wait', '--timeout=10m'];
    return this.helm([...args, ...settings.map((setting) => `--set=${setting}`)], JSON.stringify(small));
  }

  async upgrade(...settings: readonly string[]): Promise<void> {
    const args = ['upgrade', 'logboom', chartDirectory, '--reset-then-reuse-values', '--wait', '--timeout=10m'];
    await this.helm([...args, ...settings.map((setting) => `--set=${setting}`)]);
  }

  /** A command in the pod of a node. */
  exec(id: number, command: readonly string[], input?: string): Promise<string> {
    return this.kubectl(['exec', ...(input === undefined ? [] : ['-i']), `logboom-${id}`, '--', ...command], input);
  }

  /** `logboom`, in the pod of node 1. */
  logboom(command: string, input?: string): Promise<string> {
    return this.exec(1, ['logboom', ...command.split(' ')], input);
  }

  async status(): Promise<ClusterStatus> {
    return JSON.parse(await this.logboom('cluster status -o json')) as ClusterStatus;
  }

  /** Waits until the members are nodes 1 to `count`, each has replicas, none moves, and each partition has so many voters. */
  async settled(count: number, voters = 3): Promise<ClusterStatus> {
    const isSettled = ({ membership }: ClusterStatus): boolean => {
      const members = membership?.members.filter(({ state }) => state !== 'removed') ?? [];
      const hasVoters = membership?.placements.every(
        ({ partition, replicas }) =>
          replicas.every(({ state }) => state === 'settled') &&
          (partition === 0 || replicas.filter(({ role }) => role === 'voter').length === voters),
      );
      const areActive = members.every(({ id, state, replicas }) => id <= count && state === 'active' && replicas > 1);
      return members.length === count && areActive && hasVoters === true;
    };
    return eventually(`${count} settled nodes`, () => this.status(), isSettled);
  }

  /** What helps to understand a failure. */
  async describe(): Promise<string> {
    const parts = ['get pods,pvc,jobs -o wide', 'get events --field-selector type=Warning'];
    const pods = (await this.kubectl('get pods -o name')).split('\n').filter(Boolean);
    parts.push(...pods.map((pod) => `logs ${pod} --all-containers --tail=25`));
    const said: string[] = [];
    for (const part of parts) said.push(`-- ${this.namespace}: ${part}\n${await this.kubectl(part).catch(String)}`);
    return said.join('\n');
  }
}

/** As `until`, where a command may fail at first. Each try starts processes, so it asks less often. */
export async function eventually<Answer>(
  what: string,
  ask: () => Promise<Answer>,
  isThere: (answer: Answer) => boolean,
): Promise<Answer> {
  const attempt = async (): Promise<{ answer?: Answer; failure?: string; isThere: boolean }> => {
    const outcome = await ask().then(
      (answer) => ({ answer, isThere: isThere(answer) }),
      (error: unknown) => ({ failure: String(error), isThere: false }),
    );
    if (!outcome.isThere) await pause(2000);
    return outcome;
  };
  return (await until(what, attempt, (outcome) => outcome.isThere, patienceMs)).answer as Answer;
}
