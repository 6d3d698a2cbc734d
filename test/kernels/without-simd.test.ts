import { spawnSync } from 'node:child_process';
import { expect, it } from 'vitest';
import { packStored } from '../../src/services/query/segment/batch-facts.js';
import { SeededRandom, testSeed } from '../integration/support/random.js';
import { batchOf, randomHex, storedOf } from '../services/query/segment/support.js';
import { rounds } from '../support/rounds.js';
import { anyJsonBody } from './json-bodies.js';
import { anyLines } from './lines.js';
import { linesAtLimits } from './thresholds.js';

const built = (file: string): string => JSON.stringify(new URL(`../../dist/services/query/${file}`, import.meta.url));

const jsonLines = anyJsonBody(new SeededRandom(1), 'bulk').toString('base64');

/** Prints the sealed file of each load, what the kernels of searches find in it, and the records of some JSON. */
const program = `
  import { readFileSync } from 'node:fs';
  import { Probe } from ${built('filter/byte-probe.js')};
  import * as scanner from ${built('segment/scanner/scanner.js')};
  import { buildSealedTask } from ${built('sealed/build-task.js')};
  import { compiled } from ${built('segment/write/compiled.js')};
  import { JsonKernel } from ${built('../protocols/http/records/json-kernel.js')};
  const results = JSON.parse(readFileSync(0, 'utf8')).map((hex, index) => {
    const layout = { topic: 'web', blockBytes: 2 ** 14 };
    const { bytes, search } = buildSealedTask.run({ id: 1, layout, loads: [Buffer.from(hex, 'hex')] });
    const probe = new Probe({ bytes: bytes.subarray(0, 1 + (index % 32)), ignoresCase: index % 2 === 1 });
    const places = [];
    for (let at = 0; (at = probe.find(bytes, at, bytes.length)) >= 0; at += 1) places.push(at);
    const codes = Uint16Array.from({ length: 999 }, (_, row) => bytes[row >> index % 6]);
    scanner.rowStates.set(codes.map((code) => code % 3));
    scanner.changeState(index, 900, 2, 1);
    for (const name of ['findState', 'skipState', 'countState', 'countCodes']) places.push(scanner[name](index, 999, 1, codes));
    places.push(...scanner.codeCounts.subarray(0, 256));
    return [bytes.toString('base64'), places.join(), search.blockCount];
  });
  const body = Buffer.from('${jsonLines}', 'base64');
  const kernel = JsonKernel.begin([[{ name: Buffer.from('m') }], [], [{ name: Buffer.from('a') }]], 64);
  for (let start = 0; start < body.length; start = body.indexOf(10, start) + 1)
    results.push([kernel.encode(body, start, body.length), kernel.labelsNumber, kernel.record.written.toString('hex')]);
  console.log(JSON.stringify({ hasSimd: WebAssembly.validate(Buffer.from(compiled.withSimd, 'base64')), results }));
`;

it.runIf(process.arch === 'x64')(
  'a processor without SIMD builds the same files and records, and finds the same places',
  () => {
    const random = new SeededRandom(testSeed());
    const loads = [
      ...Array.from({ length: rounds(12, 120) }, () => anyLines(random, 200)),
      [...linesAtLimits, randomHex(1)(60_000)].map((value) => ({ value })),
    ].map((lines) => Buffer.from(packStored([storedOf(batchOf(0, lines))])).toString('hex'));
    const [withSimd, without] = [[], ['--no-enable-sse4-1']].map((flags) => {
      const options = { input: JSON.stringify(loads), encoding: 'utf8', maxBuffer: 2 ** 30 } as const;
      const { status, stdout, stderr } = spawnSync(
        process.execPath,
        [...flags, '--input-type=module', '-e', program],
        options,
      );
      expect(status, stderr).toBe(0);
      return JSON.parse(stdout) as { hasSimd: boolean; results: unknown[] };
    });
    expect(withSimd?.hasSimd).toBe(true);
    expect(without).toEqual({ hasSimd: false, results: withSimd?.results });
  },
);
