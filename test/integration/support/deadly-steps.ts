/** This build, which ends itself by SIGKILL at a step of its code that a test names; the first process to get there does, once. */
import { writeFileSync } from 'node:fs';
import path from 'node:path';
import { editedBuild, type Edit } from './edited-build.js';
import { temporaryDirectory } from './temporary-directory.js';

/** A statement of the compiled code, as in {@link Edit}; the process ends right before it. */
export interface DeadlyStep {
  readonly name: string;
  readonly file: string;
  readonly before: string;
}

/** The step at which half of an object is on its way to an S3 store: no statement of this build, for the SDK sends it in one call. Text after it must be in the object's name. */
export const halfSent = 'half of an object is sent';

export class DeadlySteps {
  /** What to spawn a node with. */
  readonly program: readonly string[];
  readonly #armed: string;

  constructor(steps: readonly DeadlyStep[], edits: readonly Edit[] = []) {
    const directory = temporaryDirectory();
    this.#armed = path.join(directory, 'armed');
    const module = path.join(directory, 'steps.mjs');
    writeFileSync(
      module,
      `import { readFileSync, unlinkSync } from 'node:fs';
      import { ClientRequest } from 'node:http';
      const armed = ${JSON.stringify(this.#armed)};
      const read = () => { try { return readFileSync(armed, 'utf8'); } catch { return ''; } };
      globalThis.step = (name) => {
        if (read() !== name) return;
        // Several processes may come to it at once; whoever takes it away dies. rmSync can succeed for two of them.
        try { unlinkSync(armed); } catch { return; }
        const signal = readFileSync(armed + '.signal', 'utf8');
        process.kill(process.pid, signal);
        while (signal === 'SIGKILL');
      };
      const halfSent = ${JSON.stringify(halfSent)};
      const { end } = ClientRequest.prototype;
      ClientRequest.prototype.end = function (body, ...others) {
        const name = this.method === 'PUT' ? read() : '';
        if (!name.startsWith(halfSent) || !this.path.includes(name.slice(halfSent.length))) return end.call(this, body, ...others);
        this.write(body.subarray(0, body.length / 2), () => globalThis.step(name));
        return this;
      };`,
    );
    const calls = steps.map(({ name, file, before }) => ({
      file,
      from: before,
      to: preceded(before, `globalThis.step(${JSON.stringify(name)})`),
    }));
    this.program = ['--import', module, ...editedBuild([...edits, ...calls])];
  }

  /** @param signal with SIGSTOP the process stands still at the step, and goes on from there after SIGCONT */
  arm(name: string, signal: 'SIGKILL' | 'SIGSTOP' = 'SIGKILL'): void {
    writeFileSync(`${this.#armed}.signal`, signal);
    writeFileSync(this.#armed, name);
  }
}

/** Still one statement, if it can be: it may be all that an `if` or a loop without braces has. */
function preceded(statement: string, call: string): string {
  const [, keyword = '', rest] = /^(const |return )?(.*)$/s.exec(statement)!;
  return keyword === 'const ' ? `${call};\n${statement}` : `${keyword}${call}, ${rest}`;
}
