/** Labels and attributes of stored records, under their LogQL names. */
import { ProtobufReader } from '../../base/protobuf.js';
import { labelName, topicLabel } from '../common/records.js';
import type { Labels } from '../common/records.js';

/** In a Record and in a LabelSet. */
const attributeField = 3;
const cachedMax = 4096;
const cachedKeyLengthMax = 2048;

const names = new Map<string, string>();
const labelSets = new Map<string, Labels>();

/** Of the LabelSet in `bytes[start, end)`. Equal sets mostly get the same object, so that callers can cache by it. */
export function readLabels(topic: string, bytes: Buffer, start: number, end: number): Labels {
  const key = `${topic}\n${bytes.toString('latin1', start, end)}`;
  const known = labelSets.get(key);
  if (known !== undefined) return known;
  const own = new Map([[topicLabel, topic]]);
  return remember(labelSets, key, readFields(new Map(own), own, bytes, start, end));
}

/** Of the Record in `bytes[start, end)`. */
export function readAttributes(labels: Labels, bytes: Buffer, start: number, end: number): Labels {
  return readFields(new Map(), labels, bytes, start, end);
}

function readFields(fields: Map<string, string>, taken: Labels, bytes: Buffer, start: number, end: number): Labels {
  for (const reader = new ProtobufReader(bytes, start, end); reader.next();) {
    if (reader.field !== attributeField) {
      reader.skip();
      continue;
    }
    let key = '';
    let value = '';
    for (const attribute = reader.message(); attribute.next();) {
      if (attribute.field === 1) key = bytes.toString('utf8', attribute.range(), attribute.position);
      else if (attribute.field === 2) value = bytes.toString('utf8', attribute.range(), attribute.position);
      else attribute.skip();
    }
    if (value === '') continue;
    let name = names.get(key) ?? remember(names, key, labelName(key));
    while (taken.has(name)) name += '_extracted';
    if (!fields.has(name)) fields.set(name, value);
  }
  return fields;
}

function remember<Value>(cache: Map<string, Value>, key: string, value: Value): Value {
  if (key.length > cachedKeyLengthMax) return value;
  if (cache.size >= cachedMax) cache.clear();
  cache.set(key, value);
  return value;
}
