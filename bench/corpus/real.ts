/** Samples of real logs, such as those of Loghub (https://github.com/logpai/loghub), and logs of any size made from them. */
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import path from 'node:path';
import type { SeededRandom } from '../../test/integration/support/random.js';
import type { Piece } from './made-up.js';

/** Reads the `*.log` files in a directory and below it. */
export function readSamples(directory: string): Piece[] {
  const names = existsSync(directory) ? readdirSync(directory, { recursive: true, encoding: 'utf8' }) : [];
  const samples = names
    .filter((name) => name.endsWith('.log'))
    .toSorted()
    .map((name) => ({
      // Loghub's samples have names like HDFS_2k.log.
      service: path.basename(name, '.log').replace(/_2k$/, ''),
      bytes: readFileSync(path.join(directory, name)),
    }))
    .filter(({ bytes }) => bytes.length > 0);
  if (samples.length === 0)
    throw new Error(
      `${directory} has no *.log file with content: correct LOGBOOM_BENCH_LOGS, or unset it for made-up logs`,
    );
  return samples;
}

/** Repeats each sample until it has its equal share of `totalBytes`. Exact copies would compress and index too well. */
export function* repeatedSamples(
  samples: readonly Piece[],
  totalBytes: number,
  random: SeededRandom,
): Generator<Piece> {
  for (const { service, bytes } of samples) {
    // Latin-1 keeps every byte, whatever the encoding is.
    const lines = bytes
      .toString('latin1')
      .split(/[\r\n]+/)
      .filter(Boolean);
    const text = `${lines.join('\n')}\n`;
    const copies = Math.ceil(totalBytes / samples.length / text.length);
    for (let copy = 0; copy < copies; copy += 1)
      yield { service, bytes: Buffer.from(withOtherNumbers(text, random), 'latin1') };
  }
}

/** Changes the numbers of five or more digits. Equal numbers stay equal, and those that begin alike still do. */
function withOtherNumbers(text: string, random: SeededRandom): string {
  // The first digit stays, so that a number keeps its magnitude.
  const addends = [0];
  return text.replaceAll(/\d{5,}/g, (number) => {
    let other = '';
    for (let place = 0; place < number.length; place += 1)
      other += String((Number(number[place]) + (addends[place] ??= random.below(10))) % 10);
    return other;
  });
}
