/** Runs a benchmark beside VictoriaLogs: reads the common flags, starts and stops the systems, and prints the report. */
import { Option, type Command } from 'commander';
import {
  benchCommand,
  jsonOption,
  profileOption,
  profilingFlags,
  repeatable,
  serverFlagOption,
  type CommonFlags,
} from '../support/flags.js';
import { startNode, type NodeOptions } from '../support/nodes.js';
import { requireProgram } from '../support/programs.js';
import { scratchDirectory } from '../support/scratch.js';
import { Report } from './report.js';
import { logboomOf, startVictoriaLogs, type System } from './systems.js';

export interface ComparisonFlags extends CommonFlags {
  readonly peer: boolean;
  readonly onlyPeer?: true;
  readonly serverFlag: readonly string[];
  readonly nodeFlag: readonly string[];
  readonly json?: string;
  /** A benchmark that can run Logboom on several nodes adds this flag. */
  readonly nodes?: number;
}

export function comparisonCommand(name: string): Command {
  return benchCommand(name)
    .option('--no-peer', 'measure Logboom alone')
    .addOption(new Option('--only-peer', 'measure VictoriaLogs alone').conflicts(['peer', 'nodes']))
    .addOption(serverFlagOption)
    .addOption(repeatable('--node-flag <flag>', 'a further flag of Node.js'))
    .addOption(profileOption)
    .addOption(jsonOption)
    .addHelpText('after', '\nLines of text are made up, or taken from the real logs in LOGBOOM_BENCH_LOGS.');
}

export type SystemName = 'logboom' | 'victoria-logs';

export class Comparison {
  /** The systems that the flags choose, Logboom first. */
  readonly names: SystemName[] = [];
  readonly report = new Report();
  readonly #flags: ComparisonFlags;
  readonly #started: System[] = [];

  constructor(flags: ComparisonFlags) {
    this.#flags = flags;
    if (!flags.onlyPeer) this.names.push('logboom');
    if (flags.peer) {
      requireProgram('victoria-logs');
      this.names.push('victoria-logs');
    }
  }

  /** Starts a system on a directory that may have data already. The options replace what the flags say. */
  async start(name: SystemName, dataDirectory?: string, options: NodeOptions = {}): Promise<System> {
    const { directory, serverFlag, nodeFlag, nodes } = this.#flags;
    const data = dataDirectory ?? scratchDirectory(directory);
    const nodeOptions = { flags: serverFlag, nodeFlags: [...profilingFlags(this.#flags), ...nodeFlag], ...options };
    const system =
      name === 'logboom' ? logboomOf(await startNode(data, nodeOptions, nodes)) : await startVictoriaLogs(data);
    this.#started.push(system);
    return system;
  }

  /** Even if `measure` fails, all systems are stopped, and the figures so far are printed. */
  async run(measure: () => Promise<void>): Promise<void> {
    try {
      await measure();
    } finally {
      await Promise.all(this.#started.map((system) => system.stop()));
      this.report.print(this.#flags.json);
    }
  }
}
