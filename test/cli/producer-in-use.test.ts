/** What a run finds out about its producer before it appends. */
import { expect, test } from 'vitest';
import { appendLines } from '../../src/cli/input/append-lines.js';
import { AppendCommandTotals } from '../../src/cli/input/totals.js';
import type { LogboomClient } from '../../src/client/index.js';

test('a producer that is appending in another process is refused, not taken for other input', async () => {
  // Between the two questions of this run the other process has appended a thousand lines.
  const client = {
    cluster: { limits: () => Promise.resolve({ recordBytes: 1_000_000 }) },
    topicAppender: () => Promise.resolve({ nextRecordNumber: 5000 }),
    producer: () => Promise.resolve({ nextRecordNumber: 6000, lastSeq: 5999 }),
  } as unknown as LogboomClient;
  const options = {
    producerId: 'web-1',
    fencingToken: undefined,
    codec: 'none' as const,
    encoding: undefined,
    binary: false,
    longLines: 'fail' as const,
    complete: false,
    onNotice: () => {},
    signal: new AbortController().signal,
    onInterruption: () => {},
    onResumption: () => {},
  };
  await expect(appendLines(client, 'web', [], options, new AppendCommandTotals())).rejects.toMatchObject({
    reason: 'PRODUCER_BUSY',
  });
});
