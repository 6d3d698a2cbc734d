import { spawnSync } from 'node:child_process';
import path from 'node:path';
import { pathToFileURL } from 'node:url';
import fc from 'fast-check';
import { expect, it } from 'vitest';
import { rounds } from '../../../support/rounds.js';

const built = (file: string): string =>
  JSON.stringify(pathToFileURL(path.resolve(import.meta.dirname, '../../../../dist', file)));

/** Prints the keys, the words and the probe's places of each text, and what zstd's WebAssembly makes of it. */
const program = `
  import { readFileSync } from 'node:fs';
  import { findProbe } from ${built('services/query/filter/byte-probe.js')};
  import { keysWasm } from ${built('services/query/filter/compiled.js')};
  import { KeySet } from ${built('services/query/filter/keys.js')};
  import { WordSplitter } from ${built('services/query/filter/word-splitter.js')};
  import { loadWasm } from ${built('lib/zstd/bindings.js')};
  const zstd = await loadWasm();
  const results = JSON.parse(readFileSync(0, 'utf8')).map((hex, index) => {
    const bytes = Buffer.from(hex, 'hex');
    const keys = new KeySet(index % 2 === 0 ? bytes : undefined);
    keys.addGrams(bytes, 0, bytes.length);
    keys.addField('index', String(index));
    const [fold, toC] = [index % 3 === 0 ? 0x20 : 0, index % 32];
    const probe = { fold, bytes: [0, toC >> 1, toC].map((at) => bytes[at] | fold), distances: [toC >> 1, toC] };
    const places = [];
    for (let at = 0; (at = findProbe(probe, bytes, at, bytes.length - toC)) >= 0; at += 1) places.push(at);
    const words = new Set();
    const splitter = new WordSplitter(bytes, (heap, at) => words.add(heap.toString('hex', at, heap.indexOf(0, at))));
    splitter.add(bytes, 0, bytes.length >> 1);
    splitter.add(index % 2 === 0 ? bytes : Buffer.from(bytes), bytes.length >> 1, bytes.length);
    splitter.flush();
    return [[...keys.keys(), ...words].join(), places.join(), bytes.equals(zstd.decompress(zstd.compress(bytes, 1)))];
  });
  console.log(JSON.stringify({ hasSimd: WebAssembly.validate(Buffer.from(keysWasm, 'base64')), results }));
`;

it.runIf(process.arch === 'x64')(
  'a processor without SIMD gets the same keys and words, in order, and the same places',
  () => {
    const phrases = fc.array(fc.uint8Array({ minLength: 1, maxLength: 90, size: 'max' }), {
      minLength: 1,
      maxLength: 6,
    });
    const repetitive = fc
      .tuple(phrases, fc.array(fc.nat(5), { maxLength: 90, size: 'max' }))
      .map(([parts, picks]) => Buffer.concat(picks.map((pick) => parts[pick % parts.length]!)));
    // This one makes the memory and the table grow.
    const large = fc.sample(fc.uint8Array({ minLength: 100_000, maxLength: 100_000 }), 1);
    const prose = fc.string({ unit: fc.constantFrom(...'aaaaaZZZ19.. @[`{/:é'), maxLength: 300, size: 'max' });
    const texts = [...fc.sample(repetitive, rounds(200, 5000)), ...fc.sample(prose, rounds(200, 5000)), ...large].map(
      (bytes) => Buffer.from(bytes).toString('hex'),
    );
    const [withSimd, without] = [[], ['--no-enable-sse4-1']].map((flags) => {
      const options = { input: JSON.stringify(texts), encoding: 'utf8', maxBuffer: 2 ** 30 } as const;
      const { status, stdout, stderr } = spawnSync(
        process.execPath,
        [...flags, '--input-type=module', '-e', program],
        options,
      );
      expect(status, stderr).toBe(0);
      return JSON.parse(stdout) as { hasSimd: boolean; results: [string, string, boolean][] };
    });
    expect(withSimd?.hasSimd).toBe(true);
    expect(without).toEqual({ hasSimd: false, results: withSimd?.results });
    expect(without?.results.map(([, , isRestored]) => isRestored)).toEqual(texts.map(() => true));
  },
);
