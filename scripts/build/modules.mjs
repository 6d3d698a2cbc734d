// Compiles src/ file by file. The package ships the client in this form, so that it shares gRPC with the program that uses it.
// The other modules serve tests that load them in a process of their own.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createRequire } from 'node:module';
import path from 'node:path';
import { build } from 'esbuild';

export async function buildModules(root) {
  await build({
    absWorkingDir: root,
    entryPoints: ['src/**/*.ts'],
    outbase: 'src',
    outdir: 'dist',
    platform: 'node',
    target: 'node20.15',
    sourcemap: true,
    logLevel: 'silent',
  });
}

export async function buildClientTypes(root) {
  const tsc = path.join(createRequire(import.meta.url).resolve('typescript-7/package.json'), '../bin/tsc');
  const project = path.join(import.meta.dirname, 'tsconfig.client.json');
  const compiler = spawn(process.execPath, [tsc, '-p', project], { cwd: root, stdio: ['ignore', 2, 2] });
  const [code] = await once(compiler, 'close');
  if (code !== 0) throw new Error("tsc could not write the client's types.");
}
