/** The protobuf tags of RecordSet and its parts (proto/logboom/v1/streams.proto), for code that reads or writes them in place. */

export const recordTag = 0x0a;
export const labelSetTag = 0x12;

export const valueTag = 0x0a;
export const timestampTag = 0x10;
/** Of a record, and of a label set. */
export const attributeTag = 0x1a;
export const labelSetNumberTag = 0x20;

export const attributeKeyTag = 0x0a;
export const attributeValueTag = 0x12;
