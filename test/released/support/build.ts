/** A built checkout, today's or a release's, reached as its users reach it. */
import path from 'node:path';
import { Readable, Writable } from 'node:stream';
import { pathToFileURL } from 'node:url';
import { onTestFinished } from 'vitest';
import type { runCommandLine } from '../../../src/cli/program.js';
import type * as library from '../../../src/client/index.js';

export interface CommandResult {
  readonly code: number;
  readonly stdout: string;
  readonly stderr: string;
}

export interface CommandOptions {
  readonly stdin?: string | Readable;
  /** Called with all of standard error so far. */
  readonly onStderr?: (stderr: string) => void;
  readonly env?: Readonly<Record<string, string>>;
  /** Interrupts the command as Ctrl-C does. */
  readonly signal?: AbortSignal;
  /** Called with all output so far. When it answers true, the command is interrupted as by Ctrl-C. */
  readonly interruptWhen?: (stdout: string) => boolean | Promise<boolean>;
}

export class Build {
  readonly root: string;

  constructor(root: string) {
    this.root = root;
  }

  path(file: string): string {
    return path.join(this.root, file);
  }

  /** The `program` of a `ServerHost`. */
  get server(): readonly string[] {
    return [this.path('bin/logboom.cjs'), 'server'];
  }

  /** What `import 'logboom'` gives. It has today's types: use only what the build has. */
  library(): Promise<typeof library> {
    return this.import('dist/client/index.js');
  }

  /** A client that is closed with the test. */
  async client(options: library.ClientOptions): Promise<library.LogboomClient> {
    const client = new (await this.library()).LogboomClient(options);
    onTestFinished(() => void client.close().catch(() => {}));
    return client;
  }

  /** Runs a command line in this process: a process for each of a hundred commands would take a minute. */
  async run(args: readonly string[], options: CommandOptions = {}): Promise<CommandResult> {
    const program = await this.import<{ runCommandLine: typeof runCommandLine }>('dist/cli/program.js');
    const interruption = new AbortController();
    options.signal?.addEventListener('abort', () => interruption.abort(new Error('SIGINT')));
    const written = { stdout: '', stderr: '' };
    const lookAtOutput = async (): Promise<void> => {
      if (await options.interruptWhen?.(written.stdout)) interruption.abort(new Error('SIGINT'));
    };
    const sink = (name: keyof typeof written): Writable =>
      new Writable({
        write(chunk: Buffer, _encoding, done) {
          written[name] += chunk.toString();
          if (name === 'stdout') void lookAtOutput();
          else options.onStderr?.(written.stderr);
          done();
        },
      });
    const { stdin = Readable.from([]) } = options;
    const code = await program.runCommandLine(args, {
      stdin: typeof stdin === 'string' ? Readable.from([Buffer.from(stdin)]) : stdin,
      stdout: sink('stdout'),
      stderr: sink('stderr'),
      env: options.env ?? {},
      interrupted: interruption.signal,
    });
    return { code, ...written };
  }

  /** @throws Error with what the command said, unless it ends with 0 */
  async output(args: readonly string[], options?: CommandOptions): Promise<string> {
    const { code, stdout, stderr } = await this.run(args, options);
    if (code !== 0) throw new Error(`logboom ${args.join(' ')} ended with ${code}: ${stderr}`);
    return stdout;
  }

  /** Builds the package `logboom-client` in the folder, as `npm run pack:client` does before it makes the tarball. */
  async packClient(folder: string): Promise<void> {
    type Script = { buildClientPackage: (root: string, folder: string) => Promise<void> };
    await (await this.import<Script>('scripts/build/client-package.mjs')).buildClientPackage(this.root, folder);
  }

  /** The path is absolute, or relative to the checkout. */
  import<Module = object>(file: string): Promise<Module> {
    return import(pathToFileURL(path.resolve(this.root, file)).href) as Promise<Module>;
  }
}

export const today = new Build(path.resolve(import.meta.dirname, '../../..'));

export function jsonLines<Line = Record<string, unknown>>(text: string): Line[] {
  return text.split('\n').flatMap((line) => (line === '' ? [] : [JSON.parse(line) as Line]));
}
