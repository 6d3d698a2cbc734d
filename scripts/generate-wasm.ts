// Part of `npm run generate`: compiles the `.wat` files of the search into a TypeScript module, so that a build needs no
// compiler for them. test/services/query/filter/compiled.test.ts fails while it is out of date.
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import loadWabt from 'wabt';

const folder = path.resolve(import.meta.dirname, '../src/services/query/filter');
export const compiledFile = path.join(folder, 'compiled.ts');

export async function compileWasm(): Promise<string> {
  const wabt = await loadWabt();
  const sources = readdirSync(folder).filter((file) => file.endsWith('.wat'));
  const constants = sources.sort().map((file) => {
    const module = wabt.parseWat(file, readFileSync(path.join(folder, file), 'utf8'), { simd: true });
    module.validate();
    const name = path.basename(file, '.wat').replaceAll(/-(\w)/g, (_, letter: string) => letter.toUpperCase());
    return `export const ${name}Wasm =\n  '${Buffer.from(module.toBinary({}).buffer).toString('base64')}';\n`;
  });
  return ['// `npm run generate` compiles these from the `.wat` files of this folder.\n', ...constants].join('\n');
}

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  writeFileSync(compiledFile, await compileWasm());
  console.log(`wrote ${path.relative('', compiledFile)}`);
}
