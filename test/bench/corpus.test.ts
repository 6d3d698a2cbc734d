import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { readText, writeCorpus } from '../../bench/corpus/corpus.js';
import { temporaryDirectory } from '../integration/support/temporary-directory.js';

beforeEach(() => void vi.stubEnv('LOGBOOM_BENCH_LOGS', ''));
afterEach(() => void vi.unstubAllEnvs());

function corpusOf(megabytes: number, seed?: number) {
  const directory = temporaryDirectory();
  const description = writeCorpus(directory, megabytes, seed);
  const files = Object.fromEntries(
    readdirSync(directory).map((name) => [name, readFileSync(path.join(directory, name), 'latin1')]),
  );
  return { description, files };
}

test('made-up logs have the requested size, and depend on the seed alone', () => {
  const { description, files } = corpusOf(1, 7);
  expect(description).toBe('1 MB from made-up logs, seed 7');
  expect(Object.values(files).join('').length / 1e6).toBeCloseTo(1, 1);
  expect(corpusOf(1, 7).files).toEqual(files);
  expect(corpusOf(1, 8).files).not.toEqual(files);
  expect(readText().source).toBe('made-up logs, 4.5 MB');
});

test('made-up logs have what the benchmarks search for', () => {
  const text = Object.values(corpusOf(1).files).join('');
  const ids = text.match(/blk_\d{19}\b/g) ?? [];
  expect(ids.length).toBeGreaterThan(1000);
  expect(new Set(ids).size).toBe(ids.length / 2);
  expect(text).toMatch(/Failed password for [a-z]+/);
  expect(text).toMatch(/\berror\b/);
});

test('real logs are repeated with other long numbers, and all else is kept', () => {
  const samples = temporaryDirectory();
  mkdirSync(path.join(samples, 'Shop'));
  writeFileSync(path.join(samples, 'Shop/Shop_2k.log'), 'caf\xe9 4711 9876543210\r\npaid 9876543210', 'latin1');
  writeFileSync(path.join(samples, 'README'), 'no log');
  vi.stubEnv('LOGBOOM_BENCH_LOGS', samples);
  const { files } = corpusOf(0.001);
  expect(Object.keys(files)).toEqual(['Shop.log']);
  expect(files['Shop.log']).toMatch(/^(caf\xe9 4711 (9\d{9})\npaid \2\n){28}$/);
  expect(new Set(files['Shop.log'].match(/\d{10}/g)).size).toBe(28);
  expect(readText().bytes).toEqual(readFileSync(path.join(samples, 'Shop/Shop_2k.log')));
});

test('a wrong size, a used directory and missing real logs are refused', () => {
  const directory = temporaryDirectory();
  expect(() => writeCorpus(directory, Number('1GB'))).toThrow('--megabytes must be a number above 0');
  writeFileSync(path.join(directory, 'notes'), '');
  expect(() => writeCorpus(directory, 1)).toThrow('is not empty');
  vi.stubEnv('LOGBOOM_BENCH_LOGS', directory);
  expect(() => readText()).toThrow('has no *.log file with content');
});
