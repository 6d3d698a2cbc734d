import type { LineWarning } from '../../lib/content/line-reader.js';
import { textProblemOf } from '../../lib/parsers/common/valid-text.js';
import type { LineBytes } from './line-times.js';

/** Returns the mark of `append` for a line that is not valid in its encoding. */
export function encodingMarkOf(line: LineBytes & { readonly warning: LineWarning | undefined }): string | undefined {
  if (line.warning === 'invalid-encoding')
    return 'the line is not valid in its encoding, and keeps its bytes; check --encoding';
  const problem = textProblemOf(line.buffer, line.start, line.end);
  return problem && `${problem}; give --encoding NAME, or --binary`;
}
