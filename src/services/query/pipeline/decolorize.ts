/** `| decolorize`: removes a terminal's control sequences, such as colours. */
import { endOfControlSequence } from '../../../lib/parsers/common/escapes.js';
import { literalOf, Needle, type LineBytes } from './needle.js';
import { Layer, type CompiledStage, type View } from './stage.js';

const introducer = new Needle(literalOf('\u001b['));

class PlainLayer extends Layer {
  plain: LineBytes | undefined;

  override line(): LineBytes {
    return (this.plain ??= withoutSequences(this.input.line()));
  }
}

export function compileDecolorize(input: View): CompiledStage {
  const output = new PlainLayer(input);
  return {
    output,
    enter() {
      output.plain = undefined;
      return true;
    },
    judge: () => 'some',
  };
}

export function withoutSequences(line: LineBytes): LineBytes {
  const { bytes, start, end } = line;
  const first = introducer.find(bytes, start, end);
  if (first < 0) return line;
  const plain = Buffer.allocUnsafe(end - start);
  let length = bytes.copy(plain, 0, start, first);
  for (let at = first; at < end;) {
    const after = endOfControlSequence(bytes, at, end);
    if (after > at) at = after;
    else plain[length++] = bytes[at++] as number;
  }
  return { bytes: plain, start: 0, end: length };
}
