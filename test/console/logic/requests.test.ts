/** How the console reads answers that are cut anywhere, fail or never end. `fetch` is a stand-in for the node. */
import fc from 'fast-check';
import { beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import type { View } from '../../../console/src/explore/view.js';

function stubBrowser(): void {
  vi.stubGlobal('location', new URL('http://127.0.0.1/'));
  vi.stubGlobal('addEventListener', () => {});
  vi.stubGlobal('document', Object.assign(new EventTarget(), { baseURI: location.href, hidden: false }));
}

// Some modules look at the browser as they load.
stubBrowser();
const { ApiError } = await import('../../../console/src/lib/api.js');
const { keepLoading } = await import('../../../console/src/lib/use-load.js');
const { backgroundJob, Jobs } = await import('../../../console/src/explore/progress/jobs.js');
const { loadHits, loadTopValues } = await import('../../../console/src/explore/queries.js');
const { Results } = await import('../../../console/src/explore/results.js');
const { loadCsv, runSql } = await import('../../../console/src/explore/sql-result.js');
beforeEach(stubBrowser);

const { signal } = new AbortController();

function useFakeTime(): void {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'] });
  onTestFinished(() => void vi.useRealTimers());
}

/** Sends `text` in pieces of `pieceBytes`, and then ends, is cut, or stays open. */
function answer(text: string, pieceBytes: number, end: 'ends' | 'cut' | 'open', cancel = () => {}): Response {
  const bytes = Buffer.from(text);
  let at = 0;
  const pull = async (controller: ReadableStreamDefaultController<Uint8Array>): Promise<void> => {
    if (at < bytes.length) return controller.enqueue(bytes.subarray(at, (at += pieceBytes)));
    // An error drops the pieces that have not been read.
    await new Promise(setImmediate);
    if (end === 'cut') controller.error(new TypeError('network error'));
    if (end === 'ends') controller.close();
  };
  return new Response(new ReadableStream({ pull, cancel }));
}

const view = { text: '', filters: [], topic: '', from: 'all', to: '' } as unknown as View;
const hitsOf = (...seqs: number[]) => seqs.map((seq) => ({ seq, time: `${seq}`, line: 'é\nid: x', labels: {} }));

test('pages and a live tail give every hit once, wherever the connection is cut', async () => {
  useFakeTime();
  const events = [[3, 4], [], [5], [6, 7]].map((seqs, at) => {
    const data = seqs.length === 0 ? ': keep-alive' : `data: ${JSON.stringify({ hits: hitsOf(...seqs), gaps: [] })}`;
    return `${data}\nid: ${at + 1}\n\n`;
  });
  const anyCuts = fc.array(fc.nat(events.join('').length), { maxLength: 3 });
  const property = fc.asyncProperty(anyCuts, fc.integer({ min: 1, max: 99 }), async ([...cuts], pieceBytes) => {
    vi.stubGlobal('fetch', (_: URL, { body }: { body: URLSearchParams }) => {
      if (body.has('follow')) {
        const rest = events.slice(Number(body.get('tail_token'))).join('');
        const cut = cuts.pop();
        if (cut === undefined && rest === '') following.abort();
        return Promise.resolve(answer(rest.slice(0, cut), pieceBytes, cut === undefined ? 'ends' : 'cut'));
      }
      const page = body.has('page_token')
        ? { hits: hitsOf(0), next_page_token: '', tail_token: '3' }
        : { hits: hitsOf(2, 1), next_page_token: 'more', tail_token: '0' };
      return Promise.resolve(Response.json({ ...page, gaps: [] }));
    });
    const following = new AbortController();
    const results = new Results({ view, nowMs: 0 });
    await results.more();
    const ended = Promise.all([results.more(), results.more(), results.follow(following.signal)]);
    while (!following.signal.aborted) await vi.advanceTimersByTimeAsync(1000);
    await ended;
    expect(results.state.value.hits.map(({ seq }) => seq)).toEqual([7, 6, 5, 4, 3, 2, 1, 0]);
    expect(vi.getTimerCount()).toBe(0);
  });
  await fc.assert(property, { numRuns: 30 });
});

test('a live tail ends when its search is refused', async () => {
  const error = { reason: 'QUERY_INVALID', message: 'no', retryable: false };
  vi.stubGlobal('fetch', () => Promise.resolve(Response.json({ error }, { status: 400 })));
  const results = new Results({ view, nowMs: 0 });
  await Promise.all([results.follow(signal), results.more()]);
  expect(results.state.value).toMatchObject({ paging: 'failed', pageError: { reason: 'QUERY_INVALID' } });
});

const columns = '{"columns":[{"name":"a","type":"VARCHAR"}],"rows":[';

test('SQL hangs up after 1,000 rows, and a CSV file past its limit', async () => {
  const cancel = vi.fn();
  const text = columns + String.raw`{"a":"\\\"},é"},`.repeat(1500);
  vi.stubGlobal('fetch', () => Promise.resolve(answer(text, 101, 'open', cancel)));
  expect(await runSql('', signal)).toMatchObject({ rows: Array(1000).fill(['\\"},é']), isCut: true });
  await expect(loadCsv('', 1024, signal)).rejects.toThrow('more than 1 KiB');
  await expect.poll(() => cancel.mock.calls.length).toBe(2);
});

test('a CSV file has the bytes that the node sent', async () => {
  const text = '\ufeffa\r\n😀\r\n';
  vi.stubGlobal('fetch', () => Promise.resolve(answer(text, 1, 'ends')));
  expect(Buffer.from(await new Blob(await loadCsv('', 1024, signal)).arrayBuffer()).toString()).toBe(text);
});

test('a statement that fails late does so in the words of the API', async () => {
  const error = { reason: 'SQL_FAILED', message: 'cannot convert', retryable: false };
  const text = `${columns}{"a":"b"}\n${JSON.stringify({ error })}\n`;
  vi.stubGlobal('fetch', () => Promise.resolve(answer(text, 7, 'cut')));
  await expect(runSql('', signal)).rejects.toMatchObject(error);
  await expect(loadCsv('', 1024, signal)).rejects.toMatchObject(error);
});

test.each([1, 7, 1000])('SQL reports progress before a result or an error, in pieces of %i bytes', async (bytes) => {
  const progress = [1, 3].map((done) => `{"progress":{"records_done":${done},"records_total":4}}\n`).join('');
  const shares: number[] = [];
  vi.stubGlobal('fetch', () => Promise.resolve(answer(`${progress}${columns}{"a":"b"}]}\n`, bytes, 'ends')));
  expect(await runSql('', signal, (share) => shares.push(share))).toMatchObject({ rows: [['b']] });
  expect(shares).toEqual([0.25, 0.75]);
  const error = { reason: 'SQL_FAILED', message: 'cannot convert', retryable: false };
  vi.stubGlobal('fetch', () => Promise.resolve(answer(`${progress}${JSON.stringify({ error })}\n`, bytes, 'ends')));
  await expect(runSql('', signal)).rejects.toMatchObject(error);
});

test('SQL runs on a node that knows no progress', async () => {
  const error = { reason: 'INVALID_ARGUMENT', message: 'unknown', facts: { parameter: 'progress' } };
  vi.stubGlobal('fetch', ({ searchParams }: URL) =>
    Promise.resolve(
      searchParams.has('progress') ? Response.json({ error }, { status: 400 }) : new Response(`${columns}{"a":"b"}]}`),
    ),
  );
  expect(await runSql('', signal)).toMatchObject({ rows: [['b']] });
});

test('a refresh waits as long as a slow answer took, and ends at a limit of the node', async () => {
  useFakeTime();
  const startMs = performance.now();
  const starts: number[] = [];
  const load = async (): Promise<void> => {
    const round = starts.push(performance.now() - startMs);
    if (round === 2) await new Promise((resolve) => setTimeout(resolve, 20_000));
    if (round === 3) throw new ApiError(400, { reason: 'QUERY_LIMIT_EXCEEDED', message: '', retryable: false });
  };
  void keepLoading(load, () => {}, { refreshMs: 3000 }, signal);
  await vi.advanceTimersByTimeAsync(600_000);
  expect(starts).toEqual([0, 3000, 43_000]);
});

/** Answers each query with a page that is not the last, unless `pageOf` says so. Returns the queries as they are sent. */
function servePages(pageOf: (page: number) => object): string[] {
  const queries: string[] = [];
  vi.stubGlobal('fetch', (_: URL, { body }: { body: URLSearchParams }) => {
    const query = body.get('query')!;
    const empty = { hits: [], series: [], gaps: [], next_page_token: 'next', searched: { share: 0.5 } };
    return Promise.resolve(Response.json({ ...empty, ...pageOf(queries.push(query)) }));
  });
  return queries;
}

test('work without a Stop ends after a minute, and is neither refreshed nor tried in another way', async () => {
  useFakeTime();
  const queries = servePages(() => {
    vi.advanceTimersByTime(25_000);
    return {};
  });
  const tell = vi.fn();
  await keepLoading(() => loadTopValues({ view, nowMs: 0 }, { name: 'id' }, 5, signal), tell, { refreshMs: 1 }, signal);
  expect(tell.mock.calls).toMatchObject([[{ error: { reason: 'QUERY_LIMIT_EXCEEDED' } }]]);
  expect(queries).toHaveLength(3);
});

test('top values fall back to topk when the pages together have too many series', async () => {
  const seriesOf = (id: string) => ({ labels: { id }, times_unix_ms: [0], values: [1] });
  const queries = servePages((page) =>
    page <= 3
      ? { series: Array.from({ length: 4000 }, (_, at) => seriesOf(`${page}-${at}`)) }
      : { series: [seriesOf('top')], next_page_token: '' },
  );
  const { counts } = await loadTopValues({ view, nowMs: 0 }, { name: 'id' }, 5, signal);
  expect(counts).toEqual([['top', 1]]);
  expect(queries[3]).toMatch(/^topk/);
});

test('the search for a first hit reports its progress', async () => {
  servePages((page) => ({ hits: page === 3 ? hitsOf(0) : [], searched: { share: page / 4 } }));
  const report = vi.fn();
  await loadHits({ view, nowMs: 0 }, 1, { ...backgroundJob(signal), report });
  expect(report.mock.calls).toMatchObject([[{ share: 0.25 }], [{ share: 0.5 }]]);
});

test.each(['QUERY_INVALID', 'PERMISSION_DENIED', 'PAGE_TOKEN_INVALID'])('%s ends a job halfway', async (reason) => {
  const error = new ApiError(400, { reason, message: '', retryable: false });
  const running = new Jobs().run('Counting', signal, (job) => {
    job.report({ share: 0.5, reachedMs: undefined });
    return job.send(() => Promise.reject(error));
  });
  await expect(running).rejects.toBe(error);
});

test('a gap that every page reports does not hide a later one', async () => {
  const gapOf = (shard: number) => ({ topic: 'shop', shard, message: 'down' });
  servePages((page) => (page <= 100 ? { gaps: [gapOf(0)] } : { gaps: [gapOf(1)], next_page_token: '' }));
  const results = new Results({ view, nowMs: 0 });
  await results.more();
  expect(results.state.value.gaps).toEqual([gapOf(0), gapOf(1)]);
});
