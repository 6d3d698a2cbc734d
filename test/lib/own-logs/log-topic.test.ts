import { expect, onTestFinished, test } from 'vitest';
import { OwnLog } from '../../../src/lib/own-logs/own-log.js';
import { eventually } from '../../support/patience.js';
import type { Line } from './support.js';

/** Its store fails while `isDown`, and logs a line of each kind for every write. */
function startLog(): { log: OwnLog; stored: Line[]; errors: string[]; store: { isDown: boolean; writes: number } } {
  const stored: Line[] = [];
  const errors: string[] = [];
  const store = { isDown: false, writes: 0 };
  const log = new OwnLog({ level: 'debug', format: 'json', topic: true }, 'one', {
    write: (line) => void errors.push(line),
  });
  onTestFinished(() => log.topic?.stop());
  log.logger.info('before the start');
  log.topic?.start({
    store(lines) {
      store.writes += 1;
      log.logger.debug('a call');
      log.logger.warn('about the write', { cause: 'direct' });
      if (store.isDown) return Promise.reject(new Error('no leader'));
      stored.push(...lines.map((line) => JSON.parse(line) as Line));
      setImmediate(() => log.logger.info('snapshot', { cause: 'later' }));
      return Promise.resolve();
    },
    causes: ({ cause }) => (cause === 'direct' || cause === 'later' ? cause : undefined),
  });
  return { log, stored, errors, store };
}

test('lines that a write causes lead to no further write', async () => {
  const { log, stored, errors, store } = startLog();
  await eventually(() => expect(errors.join('')).toContain('snapshot'));
  // Several times what the topic waits for further lines.
  await new Promise((resolve) => setTimeout(resolve, 750));
  expect(store.writes).toBe(1);
  log.logger.info('something else');
  await eventually(() =>
    expect(stored.map(({ msg }) => msg)).toEqual(['before the start', 'snapshot', 'something else']),
  );
});

test('during an outage lines wait, then are dropped; the topic gets the gap, and no word of the outage', async () => {
  const { log, stored, errors, store } = startLog();
  store.isDown = true;
  await eventually(() => expect(errors.join('')).toContain('the log topic cannot be written'));
  for (let n = 0; n < 500; n += 1) log.logger.info('counted', { text: 'x'.repeat(10_000) });
  store.isDown = false;
  await eventually(() => expect(stored.map(({ msg }) => msg)).toContain('log lines were dropped'));
  const counted = stored.filter(({ msg }) => msg === 'counted').length;
  // The line that says that dropping begins is dropped too.
  expect(log.dropped.get('topic')).toBe(500 - counted + 1);
  expect(stored.find(({ msg }) => msg === 'log lines were dropped')).toMatchObject({ lines: 500 - counted + 1 });
  expect(JSON.stringify(stored)).not.toContain('the log topic');
});
