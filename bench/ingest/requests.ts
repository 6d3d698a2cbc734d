/** A corpus of log files as the requests that senders would make of it. */
import { readdirSync, readFileSync } from 'node:fs';
import { connect } from 'node:net';
import path from 'node:path';
import { gzipSync } from 'node:zlib';
import { Packr, UnpackrStream } from 'msgpackr';
import { ProtobufWriter } from '../../src/lib/base/protobuf.js';

/** These carry the same records as `json-lines`, and are compared with it, not with the peer. */
export const shipperProtocols = ['elasticsearch', 'hec', 'fluent'] as const;
export const protocols = ['json-lines', 'otlp', 'otlp-gzip', ...shipperProtocols] as const;
export type Protocol = (typeof protocols)[number];

export interface Load {
  readonly protocol: Protocol;
  readonly headers: Readonly<Record<string, string>>;
  readonly bodies: readonly Uint8Array[];
  readonly lines: number;
  /** Of the lines themselves: what rates are counted in. */
  readonly textBytes: number;
}

/** What the OpenTelemetry Collector's batches come to with lines of this length. */
const requestTextBytes = 1_000_000;
/** Between two lines. Near the present, because VictoriaLogs drops what is older than its retention. */
const stepMicros = 100;

const connections = 4;

interface Chunk {
  readonly system: string;
  readonly lines: readonly string[];
  readonly firstMicros: number;
}

export function loadOf(
  protocol: Protocol,
  corpus: string,
  firstUnixMs = Date.now() - 6 * 3_600_000,
  textBytesEach = requestTextBytes,
): Load {
  const firstMicros = firstUnixMs * 1000;
  const perFile: Uint8Array[][] = [];
  let [lines, textBytes] = [0, 0];
  for (const name of readdirSync(corpus).toSorted()) {
    const file = readFileSync(path.join(corpus, name));
    const bodies: Uint8Array[] = [];
    for (let at = 0; at < file.length;) {
      const end = file.indexOf(0x0a, at + textBytesEach) + 1 || file.length;
      const chunk = file
        .toString('utf8', at, end)
        .split('\n')
        .filter((line) => line !== '');
      const system = path.parse(name).name;
      bodies.push(encoders[protocol]({ system, lines: chunk, firstMicros: firstMicros + lines * stepMicros }));
      lines += chunk.length;
      at = end;
    }
    textBytes += file.length;
    perFile.push(bodies);
  }
  // The sources take turns, as they would in life.
  const rounds = Math.max(...perFile.map(({ length }) => length));
  const bodies = Array.from({ length: rounds }, (_, round) => perFile.flatMap((file) => file[round] ?? [])).flat();
  return { protocol, headers: headers[protocol], bodies, lines, textBytes };
}

const headers: Record<Protocol, Record<string, string>> = {
  'json-lines': { 'content-type': 'application/x-ndjson' },
  otlp: { 'content-type': 'application/x-protobuf' },
  'otlp-gzip': { 'content-type': 'application/x-protobuf', 'content-encoding': 'gzip' },
  elasticsearch: { 'content-type': 'application/x-ndjson' },
  hec: { 'content-type': 'application/json' },
  fluent: {},
};

const encoders: Record<Protocol, (chunk: Chunk) => Uint8Array> = {
  'json-lines': jsonLines,
  otlp: exportLogsRequest,
  'otlp-gzip': (chunk) => gzipSync(exportLogsRequest(chunk), { level: 1 }),
  elasticsearch: (chunk) => jsonLines(chunk, '{"create":{"_index":"logs-2026.01.31"}}\n'),
  hec: hecEvents,
  fluent: forwardMessage,
};

function jsonLines({ system, lines, firstMicros }: Chunk, action = ''): Uint8Array {
  const objects = lines.map((message, index) => {
    const time = new Date((firstMicros + index * stepMicros) / 1000).toISOString();
    return `${action}${JSON.stringify({ time, app: system, host: `${system}-1`, level: 'info', message })}\n`;
  });
  return Buffer.from(objects.join(''));
}

function hecEvents({ system, lines, firstMicros }: Chunk): Uint8Array {
  const events = lines.map((event, index) => {
    const time = Math.floor((firstMicros + index * stepMicros) / 1000) / 1000;
    return JSON.stringify({
      time,
      host: `${system}-1`,
      source: system,
      index: 'logs',
      event,
      fields: { level: 'info' },
    });
  });
  return Buffer.from(events.join(''));
}

const packr = new Packr({ useRecords: false, variableMapSize: true });

/** Writes the entries as an array, as Fluent Bit does. That costs the server more than Fluentd's packed entries. */
function forwardMessage({ system, lines, firstMicros }: Chunk): Uint8Array {
  const entries = lines.flatMap((message, index) => {
    const unixMs = Math.floor((firstMicros + index * stepMicros) / 1000);
    const pairAndTime = Buffer.from('92d7000000000000000000', 'hex');
    pairAndTime.writeUInt32BE(Math.floor(unixMs / 1000), 3);
    pairAndTime.writeUInt32BE((unixMs % 1000) * 1e6, 7);
    return [pairAndTime, packr.pack({ host: `${system}-1`, level: 'info', message })];
  });
  const arrayHead = Buffer.alloc(5, 0xdd);
  arrayHead.writeUInt32BE(lines.length, 1);
  const options = packr.pack({ chunk: String(firstMicros) });
  return Buffer.concat([Buffer.of(0x93), packr.pack(system), arrayHead, ...entries, options]);
}

async function forward(bodies: Iterable<Uint8Array>, { hostname, port }: URL): Promise<void> {
  const socket = connect(Number(port), hostname);
  const acks = socket.pipe(new UnpackrStream())[Symbol.asyncIterator]();
  for (const body of bodies) {
    socket.write(body);
    if ((await acks.next()).done === true) throw new Error(`port ${port} closed without an acknowledgement`);
  }
  socket.end();
}

const stringValue = (text: string): ProtobufWriter => new ProtobufWriter().string(1, text);
const keyValue = (key: string, text: string): ProtobufWriter =>
  new ProtobufWriter().string(1, key).message(2, stringValue(text));

/** Field numbers of opentelemetry/proto/logs/v1/logs.proto. */
function exportLogsRequest({ system, lines, firstMicros }: Chunk): Uint8Array {
  const scope = new ProtobufWriter();
  for (const [index, line] of lines.entries()) {
    const time = Buffer.alloc(9, 0x09);
    time.writeBigUInt64LE(BigInt(firstMicros + index * stepMicros) * 1000n, 1);
    const rest = new ProtobufWriter().uint64(2, 9).string(3, 'INFO').message(5, stringValue(line));
    scope.bytes(2, Buffer.concat([time, rest.finish()]));
  }
  const resource = new ProtobufWriter()
    .message(1, keyValue('service.name', system))
    .message(1, keyValue('host.name', `${system}-1`));
  return new ProtobufWriter().message(1, new ProtobufWriter().message(1, resource).message(2, scope)).finish();
}

/** Over four connections to each URL. */
export async function send({ protocol, bodies, headers }: Load, urls: readonly string[]): Promise<void> {
  const queue = bodies.values();
  const lane = async (url: string): Promise<void> => {
    if (protocol === 'fluent') return forward(queue, new URL(url));
    for (const body of queue) {
      const answer = await fetch(url, { method: 'POST', headers, body });
      const text = await answer.text();
      if (!answer.ok) throw new Error(`${url} answered ${answer.status}: ${text}`);
    }
  };
  await Promise.all(urls.flatMap((url) => Array.from({ length: connections }, () => lane(url))));
}
