/** The two agents, each sending the files of a directory to a Logboom node. */
import { spawn } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import path from 'node:path';
import { apiPortOf, requireProgram, topic } from '../ingest/servers.js';
import type { ChildProcess } from 'node:child_process';
import type { NodeProcess } from '../support/node-process.js';
import type { Input } from './inputs.js';

export interface Job {
  readonly node: NodeProcess;
  readonly input: Input;
  readonly glob: string;
  /** For the agent's own files. */
  readonly directory: string;
}

export type StartAgent = (job: Job) => ChildProcess;

export const launcher = path.resolve(import.meta.dirname, '../../bin/logboom.cjs');

export function startWith(
  command: string,
  args: readonly string[],
  directory: string,
  configuration: object,
): ChildProcess {
  const file = path.join(directory, 'configuration.json');
  writeFileSync(file, JSON.stringify(configuration));
  return spawn(command, [...args, '--config', file], { env: {}, stdio: ['ignore', 'ignore', 'inherit'] });
}

/** @param nodeFlags of Node itself, such as `--cpu-prof` */
export const logboomAgent =
  (nodeFlags: readonly string[]): StartAgent =>
  ({ node, input, glob, directory }) =>
    startWith(process.execPath, [...nodeFlags, launcher, 'agent'], directory, {
      address: node.address,
      stateDir: path.join(directory, 'state'),
      log: { level: 'warn' },
      pipelines: [{ name: 'bench', topic, files: glob, ...input.pipeline }],
    });

/** It keeps its positions in memory only, which is its default. So is gzip. */
export function collector(compression: 'gzip' | 'zstd'): StartAgent {
  const program = requireProgram('otelcol');
  return ({ node, input, glob, directory }) =>
    startWith(program, [], directory, {
      receivers: { file_log: { include: [glob], start_at: 'beginning', ...input.receiver } },
      processors: { batch: {} },
      exporters: {
        otlp_http: {
          endpoint: `http://127.0.0.1:${apiPortOf(node)}`,
          headers: { 'x-logboom-topic': topic },
          compression,
          sending_queue: { block_on_overflow: true },
        },
      },
      service: {
        telemetry: { metrics: { level: 'none' }, logs: { level: 'warn' } },
        pipelines: { logs: { receivers: ['file_log'], processors: ['batch'], exporters: ['otlp_http'] } },
      },
    });
}
