/** The functions by which a statement sees a row as a search sees its record. They run LogQL's own pipeline. */
import { BOOLEAN, DuckDBScalarFunction, VARCHAR, type DuckDBType } from '@duckdb/node-api';
import { isLogboomError } from '../../../lib/base/errors.js';
import { isBeyondAscii, labelName, topicLabel, type RecordView } from '../../query/common/records.js';
import { fieldQueryOf, logQueryOf, pipelineOf, recordsWith, SentValues } from '../../query/for-tasks.js';
import { invalidStatement } from '../common/errors.js';

/** Each function takes a line, its attributes, and an argument that seldom changes from row to row. */
interface Definition {
  readonly name: string;
  readonly returnType: DuckDBType;
  readonly prepare: (argument: string, topics: readonly string[]) => (record: RecordView) => boolean | string | null;
}

const definitions: readonly Definition[] = [
  {
    name: 'logql_matches',
    returnType: BOOLEAN,
    prepare(query, topics) {
      if (/\{\{[^}]*__timestamp__/.test(query))
        throw invalidStatement('The query cannot use __timestamp__. Use the column time.');
      const pipeline = pipelineOf(query);
      const selectsTopic = logQueryOf(query).selector.some(({ name }) => name === topicLabel);
      return (record) => pipeline.run(selectsTopic ? withTopic(record, topics) : record) !== undefined;
    },
  },
  {
    name: 'logql_field',
    returnType: VARCHAR,
    prepare(key) {
      const name = labelName(key);
      // LogQL gives the same name to all such keys of one length.
      if (isBeyondAscii(key)) {
        const sent = new SentValues();
        return (record) => {
          sent.forget();
          return sent.find(record, { key, name }) ?? null;
        };
      }
      const pipeline = pipelineOf(fieldQueryOf(name));
      return (record) => pipeline.run(record)?.label(name) || null;
    },
  },
];

/** A row lacks its topic, unless the statement has added one. It is known all the same if the statement reads only one. */
function withTopic(record: RecordView, [topic, ...others]: readonly string[]): RecordView {
  if (record.labels.has(topicLabel)) return record;
  if (topic === undefined || others.length > 0) {
    throw invalidStatement(
      'A row does not say which topic it is from. Choose the topics with FROM, and take topic out of the selector.',
    );
  }
  return { ...record, labels: new Map([...record.labels, [topicLabel, topic]]) };
}

function membersOf(json: string): [string, unknown][] {
  try {
    if (json.trimStart().startsWith('{')) return Object.entries(JSON.parse(json) as object);
  } catch {
    // The error below says more than the parser's.
  }
  throw invalidStatement('The second argument must be a JSON object, such as the column attributes.');
}

const recordOf = (line: string, json: string): RecordView => recordsWith(membersOf(json))(Buffer.from(line));

/**
 * @param topics returns those of the tables of the running statement
 * @param onFailure gets the error of which DuckDB keeps only the message
 */
export function logqlFunctions(
  topics: () => readonly string[],
  onFailure: (error: unknown) => void,
): DuckDBScalarFunction[] {
  return definitions.map(({ name, returnType, prepare }) =>
    DuckDBScalarFunction.create({
      name,
      returnType,
      parameterTypes: [VARCHAR, VARCHAR, VARCHAR],
      mainFunction(info, input, output) {
        try {
          let last: { argument: string; evaluate: ReturnType<typeof prepare> } | undefined;
          input.getRows().forEach(([line, json, argument], row) => {
            if (typeof line !== 'string' || typeof json !== 'string' || typeof argument !== 'string')
              return output.setItem(row, null);
            if (last?.argument !== argument) last = { argument, evaluate: prepare(argument, topics()) };
            output.setItem(row, last.evaluate(recordOf(line, json)));
          });
          output.flush();
        } catch (error) {
          onFailure(isLogboomError(error) ? invalidStatement(`${name}: ${error.message}`) : error);
          info.setError(`${name} has failed`);
        }
      },
    }),
  );
}
