/**
 * The layout of an encoded RecordSet (proto/logboom/v1/streams.proto). Outside this folder, only kernels/ knows it.
 *
 *     RecordSet  = *( 0x0a length Record / unknown field )
 *     Record     = *( 0x0a length value / 0x10 timestamp / 0x1a length Attribute / unknown field )
 *     Attribute  = *( 0x0a length key / 0x12 length value / unknown field )
 *
 * Lengths and tags are varints. The byte values above are their shortest form, and longer forms are accepted too.
 * Well-formed unknown fields stay in place: one between two records belongs to the window of the record before it.
 *
 * With the codec `zstdLabels`, and only there:
 *
 *     RecordSet  = *( 0x0a length Record / 0x12 length LabelSet )
 *     Record     = as above, with at most one ( 0x20 number of a LabelSet that came before, from 1 )
 *     LabelSet   = *( 0x1a length Attribute )
 *
 * A LabelSet has no unknown fields: its bytes are copied into records, where they would be a value or a timestamp.
 */

export const recordTag = 0x0a;
export const labelSetTag = 0x12;

export const valueTag = 0x0a;
export const timestampTag = 0x10;
export const attributeTag = 0x1a;
export const labelSetNumberTag = 0x20;

/** All fields of an erased record. To the checks of a batch they are an unknown field, as they were to the releases without erasure. */
export const erasedFields = Uint8Array.of(0x28, 1);

export const attributeKeyTag = 0x0a;
export const attributeValueTag = 0x12;

/** The known fields of each message. */
export const tagsOf = {
  set: [recordTag],
  labelledSet: [recordTag, labelSetTag],
  record: [valueTag, timestampTag, attributeTag],
  labelledRecord: [valueTag, timestampTag, attributeTag, labelSetNumberTag],
  labelSet: [attributeTag],
  attribute: [attributeKeyTag, attributeValueTag],
} as const;
