import { expect, test } from 'vitest';
import { splitScript } from '../../../src/cli/sql/statements.js';

test.each([
  ['a; b ;c', ['a', 'b '], 'c'],
  [';; -- x; y\n/* ; */ ;\n', [], ''],
  [`'it''s;' "a;""b";`, [`'it''s;' "a;""b"`], ''],
  [String.raw`'\'; e'\';'; date'\';`, [String.raw`'\'`, String.raw`e'\';'`, String.raw`date'\'`], ''],
  ['$1; $2; $$;$$ $t$ $$; $t$; a$b$;', ['$1', '$2', '$$;$$ $t$ $$; $t$', 'a$b$'], ''],
  ["a -- it's\n;", ["a -- it's\n"], ''],
  ["a; 'open;\n", ['a'], "'open;\n"],
  ['a; /* open;\n', ['a'], '/* open;\n'],
  ['/* a; /* b; */ c; */ d; /* e /* f */ g;', ['d'], '/* e /* f */ g;'],
  ['$x$ open;\n', [], '$x$ open;\n'],
])('%j has the statements %j and the rest %j', (text, statements, rest) => {
  expect(splitScript(text)).toEqual({ statements, rest });
});
