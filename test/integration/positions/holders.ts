/** The columns of the table: whatever keeps a position in a stream. */
import { appendFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { expect, onTestFinished } from 'vitest';
import { isLogboomError, type LogboomClient, type ReplicatedState } from '../../../src/client/index.js';
import { messageOf } from '../../../src/lib/base/errors.js';
import { linesIn } from '../../services/export/support.js';
import { AgentProcess } from '../agent/agent-process.js';
import { installedProgram } from '../support/installed-program.js';
import { driverFile, Program } from '../third-party/kafka/programs.js';
import { owed, type Entry, type Model } from './model.js';
import { textsOf, type Scene } from './scene.js';

export interface Place {
  readonly scene: Scene;
  readonly client: LogboomClient;
  readonly topic: string;
  readonly model: Model;
}

export interface View {
  /** The records that the holder has, with any repeats. */
  readonly texts: readonly string[];
  /** The error that has stopped it, as `REASON: message`. */
  readonly error?: string | undefined;
  /** It has told of records that it could not get, and gone on. */
  readonly reportsGap?: boolean;
}

export interface Holding {
  /** Begins, or resumes from the stored position. */
  readonly start: () => unknown;
  /** Ends the instance, and keeps only its stored position. */
  readonly stop: () => unknown;
  /** Lets the holder work, and returns what it has by now. It throws if it is to be asked again. */
  readonly look: () => View | Promise<View>;
  /** Resolves if the position after all that it has is stored. It throws if it is to be asked again. */
  readonly store?: () => Promise<unknown>;
  /** A writer gets its records here, and appends them itself. */
  readonly write?: (texts: readonly string[]) => unknown;
}

export interface Holder {
  readonly owes: (entry: Entry) => boolean;
  readonly open: (place: Place) => Holding;
  readonly keepAll?: boolean;
  readonly holdsRetention?: boolean;
  readonly isNeededWhole?: boolean;
  readonly isMissing?: boolean;
}

const python = installedProgram('confluent');

/** @throws any error but a lasting answer, such as one of the network */
function described(error: unknown): string {
  if (!isLogboomError(error) || error.retryable) throw error;
  return `${error.reason}: ${error.message}`;
}

/** A reader that is a loop in the background. What it has got outlasts its instances. */
function looping(loop: (texts: string[], signal: AbortSignal) => Promise<void>): Holding {
  const texts: string[] = [];
  let error: string | undefined;
  let stopping = new AbortController();
  let ended = Promise.resolve();
  onTestFinished(() => stopping.abort());
  return {
    start() {
      const { signal } = (stopping = new AbortController());
      error = undefined;
      ended = loop(texts, signal).catch((thrown: unknown) => {
        if (!signal.aborted) error = `${isLogboomError(thrown) ? thrown.reason : 'unknown'}: ${messageOf(thrown)}`;
      });
    },
    stop() {
      stopping.abort();
      return ended;
    },
    look: () => ({ texts, error }),
  };
}

/** Its instance works only while it is looked at, and has stopped if that work fails. */
async function viewAfter(work: Promise<unknown>, texts: () => Promise<string[]> | string[]): Promise<View> {
  const error = await work.then(() => undefined, described);
  return { texts: await texts(), error };
}

/** A group may get the records since its last commit again, so only the last delivery of those counts. Any other repeat shows. */
function inGroup({ scene, topic }: Place, holding: Holding): Holding {
  let committed = { texts: [] as readonly string[], deliveries: 0 };
  const counted = (deliveries: readonly string[]): string[] => [
    ...committed.texts,
    ...deliveries.slice(committed.deliveries).filter((text, at, all) => all.lastIndexOf(text) === at),
  ];
  return {
    ...holding,
    async look() {
      const view = await holding.look();
      return { ...view, texts: counted(view.texts) };
    },
    async store() {
      const { shards } = await scene.operator.groups.describe(topic);
      expect(shards.map(({ checkpoint }) => checkpoint?.nextSeq)).toEqual(shards.map(({ endSeq }) => endSeq));
      const { texts } = await holding.look();
      committed = { texts: counted(texts), deliveries: texts.length };
    },
  };
}

/** Runs confluent-kafka. */
function kafkaConsumer({ scene, topic }: Place, command: string, argument: string, reset: string): Program {
  const settings = { 'auto.offset.reset': reset, 'reconnect.backoff.max.ms': 200, 'auto.commit.interval.ms': 100 };
  const refresh = { 'topic.metadata.refresh.interval.ms': 1000, 'fetch.wait.max.ms': 100 };
  return new Program([python, driverFile('confluent-kafka/driver.py'), command, scene.brokers, topic, argument], {
    CONSUMER_SETTINGS: JSON.stringify({ ...settings, ...refresh }),
  });
}

/** An erased record has no value. Any other must have its text as its key too. */
const textsOfKafka = (programs: readonly Program[]): string[] =>
  programs
    .flatMap(({ lines }) => lines.map((line) => line.split(' ')))
    .flatMap(([, , key, value = '']) => (value === '' ? [] : key === value ? value : `${value} with the key ${key}`));

function exporting(
  { scene, client, topic }: Place,
  texts: (location: string) => Promise<string[]> | string[],
): Holding {
  const location = path.join(scene.directory, 'exports', topic);
  const definition = { topic, location, format: 'json', compression: 'none', fileAgeMs: 3_600_000 } as const;
  let adopt = false;
  return {
    async start() {
      // An event may have brought the deleted export back.
      if ((await client.exports.list({ topic })).length > 0) await client.exports.delete(topic);
      // An attempt that fails may leave its marker too.
      const options = { ...definition, adopt };
      adopt = true;
      await client.exports.create(topic, options);
    },
    stop: () => client.exports.delete(topic),
    async look() {
      const error = await client.exports.flush(topic).then(() => undefined, described);
      const { lostRecords } = await client.exports.describe(topic);
      return { texts: await texts(location), error, reportsGap: lostRecords > 0 };
    },
  };
}

/** Some holders keep their records in no order. */
const inOrderOf = ({ entries }: Model, texts: readonly string[]): string[] =>
  texts.toSorted((a, b) => entries.findIndex(({ text }) => text === a) - entries.findIndex(({ text }) => text === b));

export const holders = {
  /** It resumes from the token of its last page. */
  tail: {
    owes: owed.reader,
    open({ client, topic }) {
      let start: { sinceMs: number } | { pageToken: string } = { sinceMs: 0 };
      return looping(async (texts, signal) => {
        for await (const page of client.tailTopicPages(topic, { ...start, signal })) {
          for (const { text, erased } of page) if (!erased) texts.push(text);
          start = { pageToken: page.nextPageToken };
        }
      });
    },
  },

  'page token': {
    owes: owed.reader,
    open({ client, topic }) {
      const texts: string[] = [];
      let pageToken: string | undefined;
      const read = async (): Promise<void> => {
        const page = await client.readTopicPage(topic, { pageToken });
        for (const { text, erased } of page) if (!erased) texts.push(text);
        pageToken = page.nextPageToken;
      };
      return { start() {}, stop() {}, look: () => viewAfter(read(), () => texts) };
    },
  },

  'filtered tail': {
    owes: owed.reader,
    open({ client, topic }) {
      const query = `{topic="${topic}"} |= "-"`;
      let tailToken: string | undefined;
      const holding = looping(async (texts, signal) => {
        for await (const page of client.search.tailPages(query, { tailToken, signal })) {
          texts.push(...page.hits.map(({ text }) => text));
          tailToken = page.tailToken;
        }
      });
      return {
        ...holding,
        async start() {
          tailToken ??= (await client.search.page(query, { reverse: true })).tailToken;
          holding.start();
        },
      };
    },
  },

  group: {
    owes: owed.reader,
    open(place) {
      const { client, topic } = place;
      const holding = looping(async (texts, signal) => {
        // A backup may have the lease of a member that has left since, and the next one waits for its end.
        const options = { group: topic, commitIntervalMs: 100, sessionTimeoutMs: 4000, signal };
        for await (const { text, erased } of client.consume(topic, options)) if (!erased) texts.push(text);
      });
      return inGroup(place, holding);
    },
  },

  /** A member of a group. If every shard has a commit, a new member may not reset its position by itself. */
  Kafka: {
    owes: owed.reader,
    isMissing: python === '',
    open(place) {
      const members: Program[] = [];
      return inGroup(place, {
        start: () =>
          members.push(
            kafkaConsumer(
              place,
              'consume',
              place.topic,
              members.length > 0 && place.model.shardCount === 1 ? 'error' : 'earliest',
            ),
          ),
        stop: () => members.at(-1)?.stop(),
        look: () => ({ texts: textsOfKafka(members), error: /_AUTO_OFFSET_RESET.*/.exec(members.at(-1)!.log)?.[0] }),
      });
    },
  },

  /** As in Kafka Connect, a consumer outside any group reads each shard from its start, and keeps nothing when it stops. */
  'compacted topic': {
    owes: owed.reader,
    keepAll: true,
    isMissing: python === '',
    open(place) {
      const readers: Program[] = [];
      return {
        start() {},
        async stop() {
          await Promise.all(readers.splice(0).map((reader) => reader.stop()));
          for (const entry of place.model.entries) entry.wasHeld = false;
        },
        async look() {
          const { keepAll, shardCount } = await place.client.topics.get(place.topic);
          while (readers.length < shardCount)
            readers.push(kafkaConsumer(place, 'follow', `${readers.length}`, 'earliest'));
          return { texts: textsOfKafka(readers), error: keepAll ? undefined : 'the topic is not compacted any more' };
        },
      };
    },
  },

  /** The files, as a warehouse reads them. A resumed export was deleted, and adopts its files. */
  export: {
    owes: owed.reader,
    holdsRetention: true,
    open: (place) => exporting(place, (location) => inOrderOf(place.model, linesIn(location))),
  },

  /** The same files, as Logboom reads them back. */
  archive: {
    owes: owed.archive,
    holdsRetention: true,
    open(place) {
      const { client, topic } = place;
      const holding = exporting(place, () => []);
      return {
        ...holding,
        async look() {
          const { error } = await holding.look();
          const texts: string[] = [];
          const read = async (): Promise<void> => {
            for await (const { text, erased } of client.readTopic(topic, { archive: topic }))
              if (!erased) texts.push(text);
          };
          const view = await viewAfter(read(), () => texts);
          return { texts, error: error ?? view.error };
        },
      };
    },
  },

  /** Its checkpoint says how many lines of its source are stored. It has no other memory, so a new topic gets them all. */
  producer: {
    owes: (entry) => owed.writer(entry) || entry.fate === 'deleted',
    open({ client, topic }) {
      const source: string[] = [];
      let run = { epoch: 0, streamEpoch: 0, version: 0, nextRecordNumber: 0, sent: 0 };
      const send = async (): Promise<void> => {
        const { epoch, streamEpoch, version, nextRecordNumber, sent } = run;
        const lines = source.slice(sent);
        if (lines.length === 0) return;
        await client.append(topic, lines, {
          producer: { id: 'importer', epoch, firstRecordNumber: nextRecordNumber },
          expectedEpoch: streamEpoch,
          checkpoint: { version: version + 1, set: [['sent', `${sent + lines.length}`]] },
        });
        run = {
          ...run,
          version: version + 1,
          nextRecordNumber: nextRecordNumber + lines.length,
          sent: sent + lines.length,
        };
      };
      return {
        async start() {
          const saved = await client.checkpoints.takeOver(topic, 'importer');
          run = { ...saved, sent: Number(saved.entries.get('sent')?.toString() ?? 0) };
        },
        stop() {},
        write: (texts) => source.push(...texts),
        look: () => viewAfter(send(), () => textsOf(client, topic)),
      };
    },
  },

  agent: {
    owes: owed.writer,
    open({ scene, client, topic }) {
      const file = path.join(scene.directory, `${topic}.log`);
      writeFileSync(file, '');
      const agent = new AgentProcess(scene.addresses.join(','), { pipelines: [{ name: 'app', topic, files: file }] });
      return {
        start: () => agent.start(),
        stop: () => agent.stop('SIGTERM'),
        write: (texts) => appendFileSync(file, texts.map((text) => `${text}\n`).join('')),
        look: async () => ({ texts: await textsOf(client, topic) }),
      };
    },
  },

  /** It stores snapshots, and trims the records that they cover. */
  state: {
    owes: owed.state,
    isNeededWhole: true,
    open({ client, topic }) {
      let instance: ReplicatedState<string[]> | undefined;
      let texts: string[] = [];
      const read = async (): Promise<void> => {
        instance ??= await client.replicatedState<string[]>(topic, {
          name: 'list',
          initial: () => [],
          apply: (list, { text }) => [...list, text],
          serialize: (list) => JSON.stringify(list),
          deserialize: (bytes) => JSON.parse(bytes.toString()) as string[],
          trim: true,
        });
        texts = await instance.read();
      };
      return {
        start() {},
        stop: () => (instance = undefined),
        look: () => viewAfter(read(), () => texts),
        store: () => instance!.snapshot(),
      };
    },
  },

  /** Each record has an alert of its own, whose value says how often the rule has counted it. */
  alert: {
    owes: owed.reader,
    open({ client, topic, model }) {
      const rule = {
        alert: 'Line',
        expr: `{topic="${topic}"} | regexp "(?P<text>.+)"`,
        labels: { text: '{{ $labels.text }}' },
      };
      const counts = new Map<string, number>();
      return {
        start: () => client.alerts.apply(topic, [{ name: 'lines', rules: [rule] }]),
        stop: () => expect.unreachable('a rule has no position without running'),
        async look() {
          const { alerts } = await client.alerts.list({ namespace: topic });
          for (const { labels, value } of alerts) if (labels['text'] !== undefined) counts.set(labels['text'], value);
          const texts = [...counts].flatMap(([text, count]) => Array.from({ length: count }, () => text));
          const reportsGap = alerts.some(({ labels }) => labels['alertname'] === 'LogboomRuleMissedRecords');
          return { texts: inOrderOf(model, texts), reportsGap };
        },
      };
    },
  },
} satisfies Record<string, Holder>;
