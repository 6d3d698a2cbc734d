/** Reads server-sent events. */
import type { IncomingMessage } from 'node:http';

/** The fields of each block of an event stream, which is split into lines as a browser splits it. */
export async function* eventsOf(response: IncomingMessage): AsyncGenerator<Record<string, string | undefined>, void> {
  let text = '';
  for await (const chunk of response.setEncoding('utf8')) {
    const blocks = (text + String(chunk)).replaceAll(/\r\n?/g, '\n').split('\n\n');
    text = blocks.pop()!;
    for (const block of blocks) {
      yield Object.fromEntries(block.split('\n').map((line) => line.split(/: (.*)/s, 2) as [string, string]));
    }
  }
}

export async function nextData(events: ReturnType<typeof eventsOf>): Promise<Record<string, string | undefined>> {
  for (;;) {
    const event = (await events.next()).value!;
    if (event['data'] !== undefined) return event;
  }
}
