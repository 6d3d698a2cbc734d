import fc from 'fast-check';

/** Valid bytes with a few of them replaced, inserted or removed, or with their end cut off. */
export function mangled(valid: fc.Arbitrary<Uint8Array>): fc.Arbitrary<Buffer> {
  const edit = fc.record({
    at: fc.nat(),
    removed: fc.constantFrom(0, 1, 1, 1, 2, Infinity),
    inserted: fc.uint8Array({ maxLength: 2 }),
  });
  return fc.tuple(valid, fc.array(edit, { minLength: 1, maxLength: 3 })).map(([original, edits]) =>
    edits.reduce((bytes: Buffer, { at, removed, inserted }) => {
      const start = at % (bytes.length + 1);
      return Buffer.concat([bytes.subarray(0, start), inserted, bytes.subarray(start + removed)]);
    }, Buffer.from(original)),
  );
}
