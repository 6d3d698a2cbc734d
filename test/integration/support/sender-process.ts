/**
 * Real senders as processes; third-party/testdata/senders has their programs. Each reads batches from standard input, a JSON array of lines
 * each, sends one as one request, and answers `true` when it was acknowledged and otherwise `false`.
 */
import { spawn } from 'node:child_process';
import { readFileSync } from 'node:fs';
import path from 'node:path';
import { createInterface } from 'node:readline';
import { onTestFinished } from 'vitest';
import type { ClusterHosts } from './cluster-hosts.js';
import { freePorts } from './free-ports.js';
import { loghubFiles } from '../../support/samples/outside-data.js';

export const senderProgram = (name: string): string =>
  path.join(import.meta.dirname, '../third-party/testdata/senders', name);

export class Sender {
  /** Standard error so far. */
  log = '';
  readonly #input: NodeJS.WritableStream;
  readonly #answers: AsyncIterator<string>;

  /** Nothing of this process's environment is passed on: it may name a proxy, or another endpoint. */
  constructor(command: string, args: readonly string[], env: Readonly<Record<string, string>>) {
    const child = spawn(command, args, { env });
    onTestFinished(() => void child.kill('SIGKILL'));
    child.stderr.setEncoding('utf8').on('data', (text: string) => (this.log += text));
    this.#input = child.stdin.on('error', () => {});
    this.#answers = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
  }

  async send(lines: readonly string[]): Promise<boolean> {
    // Node's readline also ends a line at these two.
    this.#input.write(`${JSON.stringify(lines).replaceAll('\u2028', '\\u2028').replaceAll('\u2029', '\\u2029')}\n`);
    const answer = await this.#answers.next();
    if (answer.done === true) throw new Error(`the sender has ended: ${this.log}`);
    return answer.value === 'true';
  }
}

export interface Endpoints {
  /** `HOST:PORT` */
  readonly grpc: string;
  /** A URL. */
  readonly api: string;
}

/** Switches on OTLP and the HTTP API of nodes that are not started yet; answers where each node, by its id, will have them. */
export async function withSenderPorts(cluster: ClusterHosts): Promise<(node: number) => Endpoints> {
  const first = await freePorts(cluster.hosts.length);
  for (const [index, host] of cluster.hosts.entries()) {
    host.settings = {
      ...host.settings,
      api: { enabled: true, port: first + index },
      otlp: { grpc: true },
      hec: { enabled: true },
    };
  }
  return (node) => ({ grpc: cluster.node(node).address, api: `http://127.0.0.1:${first + node - 1}` });
}

const awkwardLines = [
  'plain',
  '  leading, trailing and  doubled spaces\t ',
  '00123',
  'null',
  '{"a": 1.50, "a": 9007199254740993}',
  'quotes " \' ` and backslashes \\ \\n \\u0041 %s %d',
  'a carriage return\r',
  'control \0 \x07 \x1b[31m \x7f',
  '\ufeffé ß 日本語 👩‍👩‍👧 \u2028 \u202e',
  'plain',
  'long '.repeat(40_000),
];

/** Awkward lines, and those of real log files where there are some. None is empty or has a line feed. */
export function sampleLines(): string[] {
  const real = loghubFiles().flatMap((file) => readFileSync(file, 'utf8').split('\n'));
  return [...awkwardLines, ...real.filter((line) => line !== '')];
}
