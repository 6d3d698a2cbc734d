/** Made-up logs: the web shop of `logboom demo`, with a block store and an SSH daemon beside it. */
import { linesOfSecond } from '../../src/cli/demo/shop.js';
import type { SeededRandom } from '../../test/integration/support/random.js';

/** Whole lines that one service wrote. */
export interface Piece {
  readonly service: string;
  readonly bytes: Buffer;
}

const firstUnixMs = Date.UTC(2026, 0, 1);
const perSecond = { requests: 40, blocks: 15, logins: 10 };
const users = ['root', 'admin', 'deploy', 'backup', 'postgres', 'guest'];

/** Yields the logs second by second, until they have at least `totalBytes`. */
export function* madeUpLogs(totalBytes: number, random: SeededRandom): Generator<Piece> {
  for (let [madeBytes, startMs] = [0, firstUnixMs]; madeBytes < totalBytes; startMs += 1000) {
    for (const [service, text] of textsOfSecond(startMs, random)) {
      const bytes = Buffer.from(text);
      madeBytes += bytes.length;
      yield { service, bytes };
    }
  }
}

function textsOfSecond(startMs: number, random: SeededRandom): Map<string, string> {
  const second = new Date(startMs).toISOString().slice(0, 19);
  const texts = new Map([
    ['blocks', Array.from({ length: perSecond.blocks }, () => blockLines(`${second}Z`, random)).join('')],
    ['sshd', Array.from({ length: perSecond.logins }, () => loginLines(`${second}Z`, random)).join('')],
  ]);
  for (const { labels, timeMs, value } of linesOfSecond(startMs, perSecond.requests, () => random.uint32() / 2 ** 32)) {
    const service = labels['service'] as string;
    // An access log has a time of its own, and a line of JSON must stay JSON.
    const isComplete = service === 'nginx' || value.startsWith('{');
    const time = isComplete ? '' : `${second}.${String(timeMs % 1000).padStart(3, '0')}Z `;
    texts.set(service, `${texts.get(service) ?? ''}${time}${value}\n`);
  }
  return texts;
}

/** The id has the form of HDFS's, so that the benchmarks find rare ids in real and in made-up logs alike. */
function blockLines(time: string, random: SeededRandom): string {
  const id = `blk_${random.between(1e9, 4e9)}${random.between(1e8, 1e9 - 1)}`;
  const target = `10.8.${random.below(4)}.${random.between(1, 40)}:9866`;
  const outcome =
    random.below(50) === 0
      ? `WARN store.Replicator: checksum error in the copy of ${id} on ${target}, trying another node`
      : `INFO store.Replicator: ${target} has confirmed its copy of ${id} after ${random.between(2, 90)} ms`;
  return `${time} INFO store.Writer: sealed ${id} with ${random.between(1, 64) * 2 ** 20} bytes\n${time} ${outcome}\n`;
}

function loginLines(time: string, random: SeededRandom): string {
  const prefix = `${time} bastion-${random.between(1, 2)} sshd[${random.between(2000, 32_000)}]:`;
  const client = `203.0.113.${random.between(1, 254)} port ${random.between(32_768, 60_999)}`;
  const outcome = random.below(3) === 0 ? 'Failed password' : 'Accepted publickey';
  return `${prefix} ${outcome} for ${random.pick(users)} from ${client} ssh2\n${prefix} Connection closed by ${client}\n`;
}
