// Part of `npm run generate`: compiles kernels/ into TypeScript modules, so that a build needs no compiler for them.
// test/kernels/compiled.test.ts fails while they are out of date.
import { createHash } from 'node:crypto';
import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { fileURLToPath } from 'node:url';

const root = path.dirname(import.meta.dirname);
const read = (file: string): string => readFileSync(path.resolve(root, file), 'utf8');

export const compiledFiles = {
  probe: 'src/services/query/filter/compiled.ts',
  scanner: 'src/services/query/segment/scanner/compiled.ts',
  builder: 'src/services/query/segment/write/compiled.ts',
  joiner: 'src/services/query/segment/split/compiled.ts',
  decoder: 'src/services/protocols/http/records/compiled.ts',
};
export type KernelModule = keyof typeof compiledFiles;

/** Compiling takes long, so each file names what it was compiled from. */
export function header(): string {
  const sources = readdirSync(path.join(root, 'kernels'), { recursive: true, encoding: 'utf8' })
    .filter((file) => file.endsWith('.ts'))
    .map((file) => `kernels/${file.replaceAll(path.sep, '/')}`);
  const { version } = JSON.parse(read('node_modules/assemblyscript/package.json')) as { version: string };
  const hash = createHash('sha256').update(version);
  for (const file of [...sources.sort(), 'scripts/generate-wasm.ts']) hash.update(`\0${file}\0${read(file)}`);
  return `// \`npm run generate\` compiles this from kernels/. Digest of the sources: ${hash.digest('hex').slice(0, 32)}\n`;
}

/**
 * TypeScript's tools refuse a decorator on a function, so the sources have `@inline` at the end of its comment.
 * AssemblyScript in turn knows no imports of types.
 */
const asAssemblyScript = (source: string): string =>
  source
    .replaceAll(/@inline(\s+\*\/)/g, '$1 @inline')
    .replaceAll(/^import [^;]+;/gm, (statement) => statement.replaceAll(/\btype /g, ''));

/** The name is in a variable so that TypeScript does not load the package's types, which redefine globals such as `Array.at`. */
const compilerPackage = 'assemblyscript/asc';

interface Compiler {
  readonly main: (
    flags: string[],
    files: { readFile(file: string): string | null; writeFile(file: string, contents: string | Uint8Array): void },
  ) => Promise<{ error: Error | null; stderr: { toString(): string } }>;
}

/** @param patched has texts that replace those of files, by absolute path */
export async function compile(
  name: KernelModule,
  flags: readonly string[],
  patched: ReadonlyMap<string, string> = new Map(),
): Promise<{ readonly base64: string; readonly declarations: string }> {
  const { main } = (await import(compilerPackage)) as Compiler;
  const outputs = new Map<string, Buffer>();
  // `--debug` keeps the names of functions, for profiles and stack traces.
  const common = '--runtime stub --use abort= --noAssert --debug --bindings raw -o out.wasm';
  const { error, stderr } = await main([`kernels/${name}.ts`, ...common.split(' '), ...flags], {
    readFile(file) {
      const absolute = path.resolve(root, file);
      return existsSync(absolute) ? asAssemblyScript(patched.get(absolute) ?? read(absolute)) : null;
    },
    writeFile: (file, contents) => void outputs.set(path.basename(file), Buffer.from(contents)),
  });
  const messages = stderr.toString();
  if (error !== null || messages !== '') throw new Error(`kernels/${name}.ts does not compile cleanly:\n${messages}`);
  return { base64: outputs.get('out.wasm')?.toString('base64') ?? '', declarations: String(outputs.get('out.d.ts')) };
}

/** Objects are passed as their addresses, and a boolean result is 0 or 1. */
function signaturesOf(declarations: string): string[] {
  return [...declarations.matchAll(/export function (\w+)\((.*)\): (.*);/g)].map(
    ([, name, parameters = '', result]) => {
      const plain = parameters.replaceAll(/: (?!boolean)[^,]+/g, ': number');
      return `  readonly ${name}: (${plain}) => ${result === 'void' ? result : 'number'};\n`;
    },
  );
}

export async function compiledText(name: KernelModule): Promise<string> {
  const withSimd = await compile(name, ['-O3', '--enable', 'simd']);
  const withoutSimd = await compile(name, ['-O3', '--disable', 'simd']);
  return `${header()}
export interface KernelFunctions {
${signaturesOf(withSimd.declarations).join('')}}

export const compiled = {
  withSimd: '${withSimd.base64}',
  withoutSimd: '${withoutSimd.base64}',
};
`;
}

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  for (const [name, file] of Object.entries(compiledFiles)) {
    if (existsSync(path.join(root, file)) && read(file).startsWith(header())) continue;
    writeFileSync(path.join(root, file), await compiledText(name as KernelModule));
    console.log(`wrote ${file}`);
  }
}
