/** A record a line, read as `logboom append` reads a file. */
import { LogboomError } from '../../../../lib/base/errors.js';
import type { Format } from '../../../ingest/format.js';
import type { LabelPair } from '../../../ingest/label-sets.js';
import { ContentError } from '../../../../lib/content/content-error.js';
import { encodingOf } from '../../../../lib/content/encoding.js';
import { LineReader } from '../../../../lib/content/line-reader.js';

export interface LinesOptions {
  /** Of a body without a byte order mark; undefined: its bytes stay as they are. */
  readonly encoding?: string | undefined;
  readonly labels: readonly LabelPair[];
  readonly key?: string | undefined;
}

/** The reader copies the chunk in which it looks for a byte order mark. */
const markBytesMax = 4;

export const linesFormat: Format<LinesOptions> = {
  name: 'lines',
  decode(body, out, { encoding, labels, key }) {
    const lineBytesMax = out.limits.records.recordBytesMax;
    const reader = new LineReader({ lineBytesMax, encoding: encodingOfBody(body, encoding).name });
    const labelSet = out.labels(labels);
    const keyBytes = key === undefined ? undefined : Buffer.from(key);
    const take = (): void => {
      out.line = reader.lineNumber;
      if (reader.oversizeBytes > 0)
        return out.reject(
          'RECORD_TOO_LARGE',
          `it has ${reader.oversizeBytes} bytes, limits.recordBytes is ${lineBytesMax}`,
        );
      out.begin();
      out.value(reader.buffer, reader.start, reader.end);
      out.end(labelSet, keyBytes);
    };
    for (const chunk of [body.subarray(0, markBytesMax), body.subarray(markBytesMax)]) {
      reader.push(chunk);
      while (reader.next()) take();
    }
    if (reader.finish()) take();
  },
};

/** @throws LogboomError INVALID_ARGUMENT */
export function encodingOfBody(body: Buffer, declared: string | undefined): ReturnType<typeof encodingOf> {
  try {
    return encodingOf(body, declared);
  } catch (error) {
    if (!(error instanceof ContentError)) throw error;
    throw new LogboomError('INVALID_ARGUMENT', `the body ${error.message}: convert it to UTF-8`);
  }
}
