/** The logs that every benchmark uses: real ones from the directory in LOGBOOM_BENCH_LOGS, or else made-up ones. */
import { appendFileSync, mkdirSync, readdirSync } from 'node:fs';
import path from 'node:path';
import { SeededRandom } from '../../test/integration/support/random.js';
import { madeUpLogs, type Piece } from './made-up.js';
import { readSamples, repeatedSamples } from './real.js';

const defaultSeed = 1;
/** Loghub's samples have this size together. */
const madeUpTextBytes = 4_500_000;

function givenSamples(): Piece[] | undefined {
  const directory = process.env['LOGBOOM_BENCH_LOGS'] ?? '';
  return directory === '' ? undefined : readSamples(directory);
}

const originOf = (samples: readonly Piece[] | undefined): string =>
  samples === undefined ? 'made-up logs' : `${samples.length} real system logs`;

/** Returns a few megabytes of lines, one service after the other, and says what they are. */
export function readPieces(): { readonly origin: string; readonly pieces: readonly Piece[] } {
  const samples = givenSamples();
  const pieces =
    samples ??
    [...madeUpLogs(madeUpTextBytes, new SeededRandom(defaultSeed))].sort((a, b) =>
      a.service.localeCompare(b.service, 'en'),
    );
  return { origin: originOf(samples), pieces };
}

/** Returns the same as one text to cut records from. */
export function readText(): { readonly source: string; readonly bytes: Buffer } {
  const { origin, pieces } = readPieces();
  const bytes = Buffer.concat(pieces.map((piece) => piece.bytes));
  return { source: `${origin}, ${(bytes.length / 1e6).toFixed(1)} MB`, bytes };
}

/** Writes one file for each service, and returns a description of them. The same arguments give the same bytes. */
export function writeCorpus(directory: string, megabytes: number, seed: number = defaultSeed): string {
  if (!Number.isFinite(megabytes) || megabytes <= 0) throw new Error('--megabytes must be a number above 0');
  if (!Number.isInteger(seed)) throw new Error('--seed must be a whole number');
  const [samples, random] = [givenSamples(), new SeededRandom(seed)];
  mkdirSync(directory, { recursive: true });
  if (readdirSync(directory).length > 0) throw new Error(`${directory} is not empty: name a new directory`);
  const pieces =
    samples === undefined ? madeUpLogs(megabytes * 1e6, random) : repeatedSamples(samples, megabytes * 1e6, random);
  let writtenBytes = 0;
  for (const { service, bytes } of pieces) {
    appendFileSync(path.join(directory, `${service}.log`), bytes);
    writtenBytes += bytes.length;
  }
  return `${(writtenBytes / 1e6).toFixed(0)} MB from ${originOf(samples)}, seed ${seed}`;
}
