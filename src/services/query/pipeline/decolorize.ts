/** `| decolorize`: removes a terminal's control sequences, such as colours. */
import type { Line } from './needle.js';
import { literalOf, Needle } from './needle.js';
import type { CompiledStage, View } from './stage.js';
import { Layer } from './stage.js';

const introducer = new Needle(literalOf('\u001b['));

class PlainLayer extends Layer {
  plain: Line | undefined;

  override line(): Line {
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
    changesLine: true,
  };
}

/** A sequence is ESC, `[`, bytes from 0x20 to 0x3f, and one from 0x40 to 0x7e (ECMA-48, 5.4). */
function withoutSequences(line: Line): Line {
  const { bytes, start, end } = line;
  const first = introducer.find(bytes, start, end);
  if (first < 0) return line;
  const plain = Buffer.allocUnsafe(end - start);
  let length = bytes.copy(plain, 0, start, first);
  for (let at = first; at < end; at += 1) {
    if (introducer.isAt(bytes, at, end)) {
      let last = at + 2;
      while (last < end && (bytes[last] as number) >= 0x20 && (bytes[last] as number) < 0x40) last += 1;
      if (last < end && (bytes[last] as number) >= 0x40 && (bytes[last] as number) < 0x7f) {
        at = last;
        continue;
      }
    }
    plain[length++] = bytes[at] as number;
  }
  return { bytes: plain, start: 0, end: length };
}
