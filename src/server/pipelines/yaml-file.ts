/** Reads YAML or JSON files, with errors that name the line. */
import { isMap, isScalar, isSeq, LineCounter, parseAllDocuments, visit, type Document, type YAMLError } from 'yaml';
import { LogboomError } from '../../lib/base/errors.js';
import { decodeTextFile } from '../../lib/base/text-file.js';
import { ConfigField, FieldError, type FieldPath } from './field.js';

/** Reads a file of pipelines. @throws LogboomError CONFIGURATION_INVALID, also for a `FieldError` of `read` */
export function readYaml<Result>(file: string, bytes: Uint8Array, read: (root: ConfigField) => Result): Result {
  const { documents, at } = parse(file, bytes, 'pipeline');
  const second = documents.slice(1).find(hasContent);
  if (second) throw at(second.range[0], 'a second document begins here; make one list of all pipelines');
  return readDocument(file, documents[0], at, read);
}

/**
 * Returns a result for each document that is not empty.
 *
 * @param item the noun by which error messages refer to a list item
 * @throws LogboomError CONFIGURATION_INVALID, also for a `FieldError` of `read`
 */
export function readYamlDocuments<Result>(
  file: string,
  bytes: Uint8Array,
  item: string,
  read: (root: ConfigField) => Result,
): Result[] {
  const { documents, at } = parse(file, bytes, item);
  return documents.filter(hasContent).map((document) => readDocument(file, document, at, read));
}

type ErrorAt = (offset: number, problem: string) => LogboomError;

function parse(file: string, bytes: Uint8Array, item: string): { documents: Document.Parsed[]; at: ErrorAt } {
  // Text copied from a web page has no-break spaces, which look like the spaces that YAML needs around a key.
  const text = decodeTextFile(bytes).replaceAll(/^[ \u00a0-]*(?:[\w.]+:[ \u00a0]*)?/gm, (start) =>
    start.replaceAll('\u00a0', ' '),
  );
  const lineCounter = new LineCounter();
  const at: ErrorAt = (offset, problem) => {
    const { line } = lineCounter.linePos(offset);
    return invalid(`${file}:${line}: ${problem}`, { line });
  };
  const documents = [...parseAllDocuments(text, { lineCounter, merge: true, prettyErrors: false, logLevel: 'error' })];
  const [error] = documents.flatMap(({ errors }) => errors);
  if (error) throw at(error.pos[0], `this is neither YAML nor JSON: ${syntaxProblem(error, item)}`);
  return { documents, at };
}

function hasContent({ contents }: Document.Parsed): boolean {
  return contents !== null && (!isScalar(contents) || contents.value !== null);
}

function readDocument<Result>(
  file: string,
  document: Document.Parsed | undefined,
  at: ErrorAt,
  read: (root: ConfigField) => Result,
): Result {
  let value: unknown = null;
  if (document) {
    visit(document, {
      // Scalars keep their source text, so that the label 1.10 does not become 1.1, nor 007 become 7.
      Scalar(_, node) {
        if (typeof node.value === 'number' || typeof node.value === 'boolean') node.value = node.source;
      },
      Alias(_, node) {
        if (!node.resolve(document)) throw at(node.range?.[0] ?? 0, aliasProblem);
      },
    });
    try {
      value = document.toJS({ maxAliasCount: 1000 });
    } catch (cause) {
      throw invalid(`${file}: ${(cause as Error).message}`);
    }
  }
  try {
    return read(new ConfigField(value));
  } catch (cause) {
    throw cause instanceof FieldError ? at(offsetOf(document, cause.path), cause.message) : cause;
  }
}

function invalid(message: string, facts = {}): LogboomError {
  return new LogboomError('CONFIGURATION_INVALID', message, { facts });
}

const aliasProblem = "a value that begins with * needs quotes, as in '*.log'";

function syntaxProblem({ code, message }: YAMLError, item: string): string {
  if (code === 'BAD_ALIAS') return aliasProblem;
  if (code === 'BAD_DQ_ESCAPE') return "put a pattern with backslashes in 'single quotes'";
  if (code === 'TAB_AS_INDENT') return 'indent with spaces, not tabs';
  if (code === 'DUPLICATE_KEY') return `this key is given twice; each ${item} begins with "- "`;
  return `${message.replaceAll(/\p{Cc}/gu, ' ').slice(0, 200)}; check the indentation, and quote values that have : or #, or begin with {`;
}

/** Returns the offset at which the field begins, or that of its nearest ancestor if the file lacks the field. */
function offsetOf(document: Document.Parsed | undefined, path: FieldPath): number {
  let node: unknown = document?.contents;
  let offset = document?.contents?.range[0] ?? 0;
  for (const step of path) {
    const pair = isMap(node) ? node.items.find(({ key }) => isScalar(key) && key.value === step) : undefined;
    node = isSeq(node) ? node.items[Number(step)] : pair?.value;
    offset = ((pair?.key ?? node) as { range?: number[] } | undefined)?.range?.[0] ?? offset;
  }
  return offset;
}
