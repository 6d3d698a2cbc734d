/** Sends samples by Prometheus' remote write 1.0: a WriteRequest in protobuf, compressed as one Snappy block. */
import { createRequire } from 'node:module';
import type * as Snappy from 'snappy';
import { asBuffer } from '../../../lib/base/byte-buffer.js';
import { ProtobufWriter, WireType } from '../../../lib/base/protobuf.js';
import type { Configuration } from '../../../server/config/index.js';
import { joinLabels } from '../common/labels.js';
import type { LabelSet, MetricSample, SampleDestination, SampleRefusal } from '../common/ports.js';
import { StatusError } from '../common/status-error.js';
import { Endpoint } from './endpoint.js';

const protocolHeaders = {
  'content-type': 'application/x-protobuf',
  'content-encoding': 'snappy',
  'x-prometheus-remote-write-version': '0.1.0',
};
/** This NaN ends a series. It is written as bits, because JavaScript may turn one NaN into another. */
const staleBits = 0x7ff0_0000_0000_0002n;

/**
 * Returns whether the answer blames the samples. After any other, they are kept. Prometheus 2.42 answers 500 for a sample
 * from before its `out_of_order_time_window`, which no retry would get past.
 */
const isRefusal = ({ status, answer }: StatusError): boolean =>
  [400, 409, 413, 422].includes(status) || (status === 500 && answer.includes('too old sample'));

export function configuredDestination(settings: Configuration['alerts']): SampleDestination | undefined {
  const { remoteWriteUrl, remoteWriteSecretFile: secretFile, remoteWriteHeaders: headers } = settings;
  if (remoteWriteUrl === '') return undefined;
  const { caFile, sendTimeoutMs: timeoutMs, externalLabels } = settings;
  const url = new URL(remoteWriteUrl);
  const endpoint = new Endpoint({ kind: 'remoteWrite', url, secretFile, headers, caFile, timeoutMs });
  const snappy = createRequire(import.meta.url)('snappy') as typeof Snappy;
  return {
    send: (samples, signal) =>
      sendAll(samples, async (some) => {
        const body = snappy.compressSync(asBuffer(writeRequest(some, externalLabels)));
        const type = await endpoint.postBytes(body, protocolHeaders, signal);
        if (type.startsWith('text/html')) throw new Error('it answered with a web page; check alerts.remoteWriteUrl');
      }),
  };
}

/** Prometheus drops a whole request for one bad sample, so a refused request is halved until those are found. */
async function sendAll(
  all: readonly MetricSample[],
  post: (samples: readonly MetricSample[]) => Promise<void>,
): Promise<SampleRefusal | undefined> {
  let refusal: SampleRefusal | undefined;
  const send = async (samples: readonly MetricSample[]): Promise<void> => {
    try {
      await post(samples);
    } catch (error) {
      if (!(error instanceof StatusError) || !isRefusal(error)) throw error;
      // A wrong path or scheme can give 400 too, but only that refuses a request without samples.
      if (samples === all) await post([]);
      const isTooOld = /out of bounds|too[ -]old/.test(error.answer);
      // After a long outage, a request for each sample that is too old would keep the sender from catching up.
      if (samples.length === 1 || (isTooOld && samples.every(({ timeMs }) => timeMs === samples[0]?.timeMs))) {
        const why = isTooOld ? 'as too old; raise its out_of_order_time_window' : `with ${error.status}; see its log`;
        refusal = { count: (refusal?.count ?? 0) + samples.length, cause: `the destination refused them ${why}` };
        return;
      }
      await send(samples.slice(0, samples.length >> 1));
      await send(samples.slice(samples.length >> 1));
    }
  };
  await send(all);
  return refusal;
}

function writeRequest(samples: readonly MetricSample[], externalLabels: LabelSet): Uint8Array {
  const request = new ProtobufWriter();
  for (const { labels, timeMs, value } of samples) {
    const series = new ProtobufWriter();
    for (const [name, text] of Object.entries(joinLabels(externalLabels, labels)))
      series.message(1, new ProtobufWriter().string(1, name).string(2, text));
    const valueField = Buffer.alloc(9, (1 << 3) | WireType.fixed64);
    if (value === 'stale') valueField.writeBigUInt64LE(staleBits, 1);
    else valueField.writeDoubleLE(value, 1);
    series.bytes(2, Buffer.concat([valueField, new ProtobufWriter().int64(2, timeMs).finish()]));
    request.bytes(1, series.finish());
  }
  return request.finish();
}
