import { crc32 } from 'node:zlib';
import { describe, expect, it } from 'vitest';
import { LogboomError } from '../../../src/lib/base/errors.js';
import { asLsn, asPartitionId, type PartitionId } from '../../../src/lib/base/ids.js';
import type { AppendEntriesRequest as Append } from '../../../src/core/raft/index.js';
import { answerMark, DataSender } from '../../../src/core/transport/common/data-sender.js';
import {
  decodeMessages,
  FrameAssembler,
  FrameKind,
  type EncodedFrame,
  type PartitionMessage,
} from '../../../src/core/transport/common/frame.js';
import { defaultLinkOptions as options } from '../../../src/core/transport/common/options.js';
import { PieceAssembler } from '../../../src/core/transport/common/pieces.js';
import { appendOf as messageOf } from './support/nodes.js';

const mib = 1 << 20;
const payload = new Uint8Array(mib);
const appendOf = (data: Uint8Array, lsn?: number) => messageOf(data, lsn) as Append;
const framesOf = (encoded: EncodedFrame) => new FrameAssembler(crc32, 64 * mib).push(Buffer.concat(encoded.chunks));

/** A bottleneck with an endless buffer, in simulated time. Its senders share it first come, first served. */
class Path {
  nowMs = 0;
  freeAtMs = 0;
  events: { atMs: number; work: () => void }[] = [];
  flows: Flow[] = [];
  mbit: number;
  delayMs: number;

  constructor(mbit: number, delayMs: number) {
    this.mbit = mbit;
    this.delayMs = delayMs;
  }

  at(atMs: number, work: () => void) {
    this.events.splice(this.events.findLastIndex((event) => event.atMs <= atMs) + 1, 0, { atMs, work });
  }

  get queueMs() {
    return Math.max(0, this.freeAtMs - this.nowMs);
  }

  /** Runs for so long, and returns the longest wait in the buffer, and the share of the rate that each flow has got. */
  run(ms: number) {
    const endMs = this.nowMs + ms;
    const before = this.flows.map(({ bytes }) => bytes);
    let queueMs = 0;
    for (const flow of this.flows) flow.pump();
    while (this.events[0]?.atMs <= endMs) {
      const { atMs, work } = this.events.shift()!;
      this.nowMs = atMs;
      work();
      queueMs = Math.max(queueMs, this.queueMs);
    }
    this.nowMs = endMs;
    const shares = this.flows.map(({ bytes }, index) => (bytes - before[index]) / (this.mbit * 125 * ms));
    return { queueMs, share: shares[0], shares };
  }
}

class Flow {
  bytes = 0;
  arrived: { partitionId: number; bytes: number; data?: Uint8Array; lsn?: number }[] = [];
  answers: [id: number, bytes: number, last: number | undefined][] = [];
  path: Path;
  receiver: Parameters<typeof answerMark>[0];
  sender: DataSender;
  /** Partitions that always have more to send, each with its message. */
  loads = new Map<PartitionId, { message: Append; queued: number }>();
  #pieces = new PieceAssembler(crc32, 64 * mib);
  #lastArrivalMs = 0;

  constructor(path: Path, { drift = 0 } = {}) {
    this.path = path;
    const clock = { monotonicMs: () => path.nowMs };
    this.receiver = { crc32, clock: { monotonicMs: () => 123_456 + path.nowMs * (1 + drift) } };
    this.sender = new DataSender({ options, environment: { clock, crc32 } }, () => {});
    path.flows.push(this);
  }

  load(partition: number, message = appendOf(payload)) {
    this.loads.set(asPartitionId(partition), { message, queued: 0 });
    return this;
  }

  pump() {
    const { path } = this;
    for (const [partitionId, load] of this.loads) {
      const bytes = load.message.entries[0].data.length;
      for (; load.queued * bytes < 9 * mib && load.queued < 200; load.queued++)
        this.sender.offer(partitionId, load.message);
    }
    for (const frame of this.sender.take()) {
      path.freeAtMs = Math.max(path.freeAtMs, path.nowMs) + frame.bytes / (path.mbit * 125);
      this.#lastArrivalMs = Math.max(this.#lastArrivalMs, path.freeAtMs + path.delayMs);
      path.at(this.#lastArrivalMs, () => this.#receive(frame));
    }
  }

  #receive(encoded: EncodedFrame) {
    const { path } = this;
    this.bytes += encoded.bytes;
    const [frame] = framesOf(encoded);
    if (frame.kind === FrameKind.mark) {
      const [answer] = framesOf(answerMark(this.receiver));
      return path.at(path.nowMs + path.delayMs, () => {
        this.sender.onMarkAnswered(answer);
        this.pump();
      });
    }
    const joined = frame.kind === FrameKind.piece ? this.#pieces.push(frame) : { frame, answerId: undefined };
    if (joined?.answerId !== undefined)
      this.answers.push([joined.answerId, joined.frame.body.length, joined.frame.body.at(-1)]);
    else if (joined !== undefined) for (const each of decodeMessages(joined.frame)) this.#deliver(each);
  }

  #deliver({ partitionId, message: delivered }: PartitionMessage) {
    const message = delivered as Append;
    const load = this.loads.get(partitionId);
    if (load !== undefined) load.queued -= 1;
    const { data } = message.entries[0]!;
    const kept = load === undefined ? { data, lsn: message.previousLsn + 1 } : {};
    this.arrived.push({ partitionId, bytes: data.length, ...kept });
  }

  bytesOf(partition: number) {
    return this.arrived.reduce((sum, { partitionId, bytes }) => sum + (partitionId === partition ? bytes : 0), 0);
  }
}

const committed = (message: Append) => ({ ...message, commit: asLsn(100) });

describe('the window', () => {
  it.each([
    [2, 1, 150],
    [10, 1, 60],
    [100, 0.1, 40],
    [100, 20, 70],
    [100, 70, 180],
  ])('fills %d Mbit/s at a delay of %d ms, and keeps the buffer short', (mbit, delayMs, queueMsMax) => {
    const path = new Path(mbit, delayMs);
    new Flow(path).load(1);
    path.run(3000);
    const { share, queueMs } = path.run(8000);
    expect(share).toBeGreaterThan(0.93);
    expect(queueMs).toBeLessThan(queueMsMax);
  });

  it('follows a link that gets slower, faster and longer', () => {
    const path = new Path(200, 1);
    new Flow(path).load(1);
    path.run(500);
    for (const change of [{ mbit: 5 }, { mbit: 50 }, { delayMs: 70 }, { delayMs: 1 }]) {
      Object.assign(path, change);
      path.run(3000);
      const { share } = path.run(1000);
      expect(share, JSON.stringify(change)).toBeGreaterThan(0.85);
      expect(path.queueMs, JSON.stringify(change)).toBeLessThan(60);
    }
  });

  it.each([-0.001, 0.001])('does not mind a clock that drifts by %d, or a delay that grows a little', (drift) => {
    const path = new Path(10, 50);
    new Flow(path, { drift }).load(1);
    path.run(5000);
    path.delayMs += 20;
    path.run(60_000);
    expect(path.run(20_000).share).toBeGreaterThan(0.9);
    expect(path.queueMs).toBeLessThan(130);
  });

  it("shares a node's uplink with the one of another peer, also if that comes late", () => {
    const path = new Path(20, 1);
    new Flow(path).load(1);
    path.run(2000);
    new Flow(path).load(1);
    path.run(10_000);
    const { shares, queueMs } = path.run(20_000);
    expect(Math.min(...shares)).toBeGreaterThan(0.42);
    expect(queueMs).toBeLessThan(120);
  });
});

describe('the turns', () => {
  it('give partitions equal bytes, whatever the size of their messages', () => {
    const path = new Path(100, 1);
    const flow = new Flow(path)
      .load(1)
      .load(2)
      .load(3, appendOf(new Uint8Array(5000)));
    path.run(4000);
    const bytes = [1, 2, 3].map((partition) => flow.bytesOf(partition));
    expect(Math.min(...bytes) / Math.max(...bytes)).toBeGreaterThan(0.85);
  });

  it('let a small append pass the bulk of 32 partitions', () => {
    const path = new Path(10, 1);
    const flow = new Flow(path);
    for (let partition = 1; partition <= 32; partition++) flow.load(partition);
    path.run(3000);
    flow.sender.offer(asPartitionId(40), appendOf(new Uint8Array(200)));
    path.run(50);
    expect(flow.bytesOf(40)).toBe(200);
  });

  it('give catching up a sixteenth of a busy link, and all of an idle one', () => {
    const path = new Path(100, 1);
    const flow = new Flow(path).load(1);
    for (const partition of [2, 3]) flow.load(partition, committed(appendOf(new Uint8Array(50_000))));
    const caughtUp = () => flow.bytesOf(2) + flow.bytesOf(3);
    path.run(3000);
    expect(caughtUp() / flow.bytes).toBeCloseTo(1 / 16, 1);
    flow.loads.delete(1);
    path.run(1000);
    const before = caughtUp();
    path.run(1000);
    expect(caughtUp() - before).toBeGreaterThan(12_000_000);
  });

  it("keep a partition's messages whole and in order, whatever their class", () => {
    const path = new Path(100, 1);
    const flow = new Flow(path).load(2);
    const sent = [300_000, 10, 8192, 40_000, 1, 3 * mib, 8176, 70_000].map((bytes, index) => ({
      data: new Uint8Array(bytes).map((_, at) => at * 7 + index),
      lsn: index + 1,
    }));
    for (const { data, lsn } of sent) {
      const message = appendOf(data, lsn);
      flow.sender.offer(asPartitionId(1), lsn % 3 === 1 ? committed(message) : message);
    }
    path.run(2000);
    const arrived = flow.arrived.filter(({ partitionId }) => partitionId === 1);
    expect(arrived.map(({ lsn }) => lsn)).toEqual(sent.map(({ lsn }) => lsn));
    for (const [index, { data }] of arrived.entries()) expect(Buffer.compare(data, sent[index].data)).toBe(0);
  });
});

describe('answers', () => {
  it('that nobody waits for are not sent, and the others learn of the end of the connection', () => {
    const path = new Path(100, 1);
    const flow = new Flow(path);
    const lost: number[] = [];
    const calls = [1, 2, 3].map((id) => {
      const abort = new AbortController();
      const body = new Uint8Array(100_000).fill(id);
      flow.sender.offerAnswer({ id, body, signal: abort.signal, onLost: () => lost.push(id) });
      return abort;
    });
    calls[1].abort();
    path.run(1000);
    expect(flow.answers).toEqual([
      [1, 100_000, 1],
      [3, 100_000, 3],
    ]);
    calls[0].abort();
    flow.sender.end(new LogboomError('NODE_UNREACHABLE', 'gone'));
    expect(lost).toEqual([3]);
  });
});

it('the backlog stops Raft at a bound, but not a partition that has nothing queued', () => {
  const { sender } = new Flow(new Path(10, 1));
  const [p1, p2] = [1, 2].map(asPartitionId);
  expect(sender.backlog(p1)).toBeUndefined();
  while (sender.backlog(p1)?.takesEntries !== false) expect(sender.offer(p1, committed(appendOf(payload)))).toBe(true);
  expect(sender.queuedMessages).toBe(16);
  expect(sender.backlog(p2)).toMatchObject({ takesEntries: true, isCatchingUp: true, passingBytes: 32_768 });
  expect(sender.backlog(p2).roomBytes).toBeGreaterThan(0);
  sender.offer(p2, appendOf(payload));
  expect(sender.backlog(p2).takesEntries).toBe(true);
  expect(sender.backlog(p2).roomBytes).toBeLessThan(0);
});

it('catching up has a bound over all partitions, which holds up no new entries', () => {
  const { sender } = new Flow(new Path(10, 1));
  const partitions = Array.from({ length: 200 }, (_, index) => asPartitionId(index));
  for (const partition of partitions)
    if (sender.backlog(partition)?.takesCommitted !== false) sender.offer(partition, committed(appendOf(payload)));
  expect(sender.queuedMessages).toBe(64);
  expect(sender.backlog(partitions[199]).takesEntries).toBe(true);
});

it('an entry that is larger than the bound is not dropped', () => {
  const { sender } = new Flow(new Path(10, 1));
  for (const data of [payload, new Uint8Array(33 * mib)])
    expect(sender.offer(asPartitionId(1), appendOf(data))).toBe(true);
});
