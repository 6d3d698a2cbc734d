/** Turns what commands and listeners answer into facts. */
import { jsonLines } from '../support/build.js';
import type { Build, CommandOptions } from '../support/build.js';

/** Fields whose values scripts compare. */
const codes = /\.(error\.reason|held\[\]\.kind|findings\[\]\.severity|settings\[\]\.name|event|end|mode)$/;
/** These fields depend on timing: a replica or a snapshot is in progress, or growth was measured in time. */
const transient = /\.(behind\[\]|wait\b|replicas\[\]\.(snapshot|bootstrap)\b|growth\.\w+\[\])/;
/** The session asks for the status before the first snapshot, when a leader may not have read the repository yet. */
const ofUnreadRepository = /^json (cluster )?status .*\.replicas\[\]\.(archived_lsn|trim_holds\[\]\.details)/;
/** The event of a stopped node may or may not still name its process. */
const ofStoppedProcess = /^json cluster local \.(pid|process_start)$/;

/** Runs commands with `--output json`, and notes the fields of what they print. */
export class Session {
  readonly facts: string[] = [];
  readonly #build: Build;
  readonly #env: Record<string, string>;

  constructor(build: Build, addresses: readonly string[], env: Record<string, string> = {}) {
    this.#build = build;
    this.#env = { LOGBOOM_ADDRESS: addresses.join(','), LOGBOOM_OUTPUT: 'json', ...env };
  }

  /** A command that must succeed. */
  async run(
    command: string,
    args: readonly string[] = [],
    options: CommandOptions = {},
    build = this.#build,
  ): Promise<string> {
    const env = { ...this.#env, ...options.env };
    const output = await build.output([...command.split(' '), ...args], { ...options, env });
    for (const line of jsonLines(output)) this.facts.push(...jsonFacts(`json ${command} `, line));
    return output;
  }

  async fail(command: string): Promise<void> {
    const { code, stderr } = await this.#build.run(command.split(' '), { env: this.#env });
    this.facts.push(`exit ${command}: ${code}`, ...jsonFacts(`json ${command} `, JSON.parse(stderr)));
  }
}

export function jsonFacts(place: string, value: unknown): string[] {
  if (transient.test(place) || ofUnreadRepository.test(place)) return [];
  if (Array.isArray(value)) return [`${place}: array`, ...value.flatMap((item) => jsonFacts(`${place}[]`, item))];
  if (value === null) return [`${place}: null`];
  if (ofStoppedProcess.test(place)) return [];
  if (typeof value === 'object') {
    return Object.entries(value).flatMap(([name, inner]) => jsonFacts(`${place}.${name}`, inner));
  }
  return [`${place}: ${codes.test(place) ? JSON.stringify(value) : typeof value}`];
}

export function labelFacts(page: string): string[] {
  return [...page.matchAll(/^(logboom_\w+)(?:\{(.*)\})? /gm)].flatMap(([, name, labels = '']) => [
    `series ${name}`,
    ...[...labels.matchAll(/(\w+)="((?:[^"\\]|\\.)*)"/g)].map(
      ([, label, value]) =>
        `series ${name} ${label}${name === 'logboom_partition_lsn' && label === 'kind' ? `=${value}` : ''}`,
    ),
  ]);
}
