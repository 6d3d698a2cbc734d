/** Makes one record per line, in the same way as `logboom append` reads a file. */
import { LineReader } from '../../../../lib/content/line-reader.js';
import { yearsOfBytes } from '../../../../lib/parsers/event-time/years.js';
import { writeFittingValue } from '../../common/fitting.js';
import { encodingMarkOf, encodingOfBody, resume, TimeHint, type TextFormat, type TextOptions } from './text-body.js';

/** The first chunk is this short, because the reader copies the chunk in which it looks for a byte order mark. */
const markBytesMax = 4;
const noBytes = Buffer.alloc(0);
const jsonDocument = /^\s*(?:\[\s*\{\s*"|\{\r?\n\s*")/;

export const linesFormat: TextFormat<TextOptions> = {
  name: 'lines',
  decode(body, out, options) {
    const { encoding: declared, isBinary, hasProducer, labels, attributes = [], key, piece } = options;
    const after = piece?.after;
    resume(out, options);
    const lineBytesMax = out.limits.records.recordBytesMax;
    const encoding = isBinary ? 'utf-8' : (after?.encoding ?? encodingOfBody(body, declared));
    // A reader that starts at a later offset does not look for a byte order mark.
    const start = { offset: after === undefined ? 0 : markBytesMax, head: noBytes };
    const lineEnds = hasProducer ? 'lf' : after?.lineEnds;
    const reader = new LineReader({ lineBytesMax, encoding, binary: isBinary, lineEnds }, start);
    const labelSet = out.labels(labels);
    const shared = attributes.length === 0 ? undefined : out.labels(attributes);
    const keyBytes = key === undefined ? undefined : Buffer.from(key);
    const timeHint = new TimeHint(out, after === undefined);
    const { hints } = timeHint;
    const { isAuto, finder } = out.times;
    const isWhole = after === undefined && piece?.end !== 'open';
    const years = isAuto && isWhole ? yearsOfBytes(body, finder.nowMs) : undefined;
    const take = (isCut = false): void => {
      const { buffer, start, end, oversizeBytes, warning } = reader;
      out.line += 1;
      if (years !== undefined) finder.writtenMs = years(reader.offset);
      if (oversizeBytes > 0 && piece === undefined)
        return out.reject('RECORD_TOO_LARGE', `it has ${oversizeBytes} bytes, limits.recordBytes is ${lineBytesMax}`);
      out.begin();
      out.value(buffer, start, end);
      if (shared !== undefined) out.attributes(shared);
      // The sender of a stream may never see a response, so its long lines are cut and not rejected.
      if (piece !== undefined && (oversizeBytes > 0 || out.problemWith(labelSet) !== undefined)) {
        out.begin();
        const missingBytes = Math.max(0, oversizeBytes - (end - start));
        writeFittingValue(
          out,
          buffer.subarray(start, end),
          labelSet.encoded.length + (shared?.encoded.length ?? 0),
          missingBytes,
        );
        if (shared !== undefined) out.attributes(shared);
      }
      if (isCut) out.mark('syntax', 'the request broke off within this line');
      const misencoded =
        warning === 'invalid-encoding'
          ? `the line is not valid ${encoding}, and keeps its bytes${hasProducer ? '' : '; check the charset of Content-Type'}`
          : !isBinary && !hasProducer && encodingMarkOf(buffer, start, end);
      if (misencoded) out.mark('syntax', misencoded);
      if (warning === 'cr-line-ends') hints.push('the only line has a CR within it; if that is a line end, send LF');
      timeHint.sample(buffer, start, end);
      out.end(labelSet, keyBytes);
    };
    for (const chunk of [body.subarray(0, markBytesMax), body.subarray(markBytesMax)]) {
      reader.push(chunk);
      while (reader.next()) take();
    }
    if (piece?.end !== 'open' && reader.settle()) while (reader.next()) take();
    const progress = { lines: out.line, encoding, lineEnds: reader.lineEnds, times: finder.memory };
    if (piece?.end !== 'open' && reader.finish()) take(piece?.end === 'cut');
    if (after === undefined && jsonDocument.test(body.toString('utf8', 0, 64)))
      hints.push('the body looks like JSON, but is stored line by line; format=json gives a record for each object');
    if (isAuto && piece?.end !== 'open' && out.line > 0 && finder.high === 0)
      hints.push('no time could be read from the lines, so they are stored under the time of this request');
    return { consumedBytes: reader.offset - start.offset, progress, hints };
  },
};
