/**
 * The time line of a run as one HTML page without anything from outside: time runs down, a column for the cluster, one a
 * node, one for clients. Drawn by the script of time-line-script.ts from the data that is embedded here.
 */
import { invariants } from '../checkers/invariants.js';
import { mutantDescriptions } from '../mutants/descriptions.js';
import type { Plan } from '../plan.js';
import type { RunResult } from '../simulation.js';
import { conflictOf, describeAnswer, describeConflict, failedPartition, lastMoments } from './last-moments.js';
import { howToRead } from './time-line-help.js';
import { timeLineScript } from './time-line-script.js';
import { timeLineStyle } from './time-line-style.js';

export interface TimeLineAbout {
  readonly commit: string;
  readonly mutant: string | undefined;
}

/** Client operations shown: those nearest to the end. */
const operationsMax = 5000;

export function timeLinePage(result: RunResult, { commit, mutant }: TimeLineAbout): string {
  const { plan, outcome, timeLine, operations, counts, simulatedMs, traceHash } = result;
  const failedAtMs =
    outcome.type === 'violated' ? outcome.violation.atMs : 'atMs' in outcome ? outcome.atMs : simulatedMs;
  const conflict = conflictOf(result);
  const data = {
    seed: plan.seed,
    profile: plan.profile,
    nodes: plan.nodes,
    simulatedMs,
    failedAtMs,
    failedPartition: failedPartition(result),
    events: timeLine.events,
    samples: timeLine.samples,
    details: timeLine.details,
    heartbeats: timeLine.heartbeats,
    operations: operations.slice(-operationsMax).map((operation) => ({
      client: operation.client,
      fromMs: operation.invokedMs,
      toMs: operation.returnedMs,
      stream: plan.streams[operation.stream]?.name,
      partition: plan.streams[operation.stream]?.partition,
      node: operation.node,
      isInConflict: operation === conflict?.read || operation === conflict?.missed,
      call: operation.call.type + ('count' in operation.call ? ` ${operation.call.count}` : ''),
      outcome: describeAnswer(operation),
    })),
  };
  const facts = [
    `seed ${plan.seed}`,
    `profile ${plan.profile}`,
    ...(mutant === undefined ? [] : [`mutant ${mutant}`]),
    `commit ${commit}`,
    `trace ${traceHash}`,
    `${plan.nodes} nodes (voters at first: ${plan.initialVoters.join(' ')})`,
    `${plan.partitions} partitions`,
    `${(simulatedMs / 1000).toFixed(1)} s simulated`,
  ];
  const verdict = withoutStack(verdictText(result));
  return `<!doctype html>
<html lang="en">
<head>
<meta charset="utf-8">
<title>Logboom simulation, seed ${plan.seed}</title>
<style>${timeLineStyle}</style>
</head>
<body>
<header>
<h1>${outcome.type === 'passed' ? 'Passed' : 'Failed'}: seed ${plan.seed}</h1>
<p class="outcome ${outcome.type}">${escape(verdict.text)}</p>
${explanation(result, mutant)}${stackDetails(verdict.stack)}<p class="facts">${escape(facts.join(' · '))}</p>
<p class="facts">${escape(trimSettings(plan))}</p>
<details id="moments"><summary>The last moments, as a list (a row leads to its place)</summary><table>${momentRows(result)}</table></details>
<details><summary>All replicas at the end</summary><pre>${escape(result.replicas)}</pre></details>
<details><summary>What happened how often</summary><p>${escape(
    Object.entries(counts)
      .map(([name, count]) => `${name}: ${count}`)
      .join(' · '),
  )}</p></details>
<details><summary>How to read this page</summary>${howToRead}</details>
</header>
<nav>
<label>scale <input id="scale" type="range" min="-2" max="4" step="0.1" value="1.5"></label>
<label>partition <select id="partition"><option value="all">all</option></select></label>
<label><input id="messages" type="checkbox" checked> messages</label>
<label><input id="steps" type="checkbox" checked> steps of replicas</label>
<label><input id="heartbeats" type="checkbox"> heartbeats</label>
<label><input id="operations" type="checkbox" checked> client operations</label>
<label>find <input id="find" type="search" placeholder="text of an event"></label>
<button id="end">to the failure</button>
<button id="top">to the top</button>
</nav>
<main id="line"></main>
<aside id="detail">Point at something to read what it is.</aside>
<script type="application/json" id="data">${JSON.stringify(data).replaceAll('<', '\\u003c')}</script>
<script>${timeLineScript}</script>
</body>
</html>
`;
}

/** What the invariant means, and what was broken on purpose: the message alone speaks to those who know it. */
function explanation(result: RunResult, mutant: string | undefined): string {
  const { outcome } = result;
  const conflict = conflictOf(result);
  const lines: string[] = [];
  if (conflict !== undefined) lines.push(describeConflict(conflict, result));
  if (outcome.type === 'violated') lines.push(invariants[outcome.violation.invariant]);
  if (mutant !== undefined) lines.push(`Deliberate bug: ${mutantDescriptions[mutant] ?? mutant}.`);
  return lines.map((line) => `<p class="meaning">${escape(line)}</p>\n`).join('');
}

/** The settings that decide when a log is trimmed. */
function trimSettings({ snapshots, streams, flushAgeMs }: Plan): string {
  const retained = streams
    .filter(({ retentionBytes, retentionAgeMs }) => retentionBytes > 0 || retentionAgeMs > 0)
    .map(({ name, retentionBytes, retentionAgeMs }) => `${name} ${retentionBytes} bytes, ${retentionAgeMs} ms`);
  const flushed = `stores are flushed after ${flushAgeMs} ms · retention (0: none): ${retained.join(', ') || 'none'}`;
  if (snapshots === undefined)
    return `${flushed} · no repository: a node trims to what it has persisted, and only while it knows no second one`;
  const { logBytes, ageMs, marginEntries, delayMs } = snapshots;
  return (
    `${flushed} · trim mode archived: a snapshot after ${logBytes} bytes of log or ${ageMs} ms; logs are trimmed to ${marginEntries} ` +
    `entries below it, ${delayMs} ms later`
  );
}

function momentRows(result: RunResult): string {
  const { moments, leftOut } = lastMoments(result);
  const rows = moments.map(({ atMs, where, text, times, isInConflict }) => {
    const repeated = times === 1 ? '' : ` <b>×${times}</b>`;
    return (
      `<tr data-ms="${atMs}"${isInConflict ? ' class="conflict"' : ''}><td>${(atMs / 1000).toFixed(6)} s</td><td>${where}</td>` +
      `<td>${escape(withoutStack(text).text)}${repeated}</td></tr>`
    );
  });
  if (leftOut > 0)
    rows.unshift(`<tr><td></td><td></td><td>… ${leftOut} more, most of them earlier: see the chart</td></tr>`);
  return rows.join('\n');
}

function verdictText({ outcome }: RunResult): string {
  switch (outcome.type) {
    case 'passed':
      return 'Every invariant held, and the cluster came back.';
    case 'violated':
      return `Invariant ${outcome.violation.invariant} is broken at ${(outcome.violation.atMs / 1000).toFixed(3)} s: ${outcome.violation.message}`;
    case 'no-liveness':
      return `No liveness at ${(outcome.atMs / 1000).toFixed(3)} s, missing is ${outcome.missing}`;
    case 'crashed':
      return `An exception that nothing caught at ${(outcome.atMs / 1000).toFixed(3)} s: ${outcome.error}`;
  }
}

/** Where in the code an error was made is for later: first comes what happened. */
function withoutStack(text: string): { readonly text: string; readonly stack: string } {
  const at = text.search(/\n\s+at /);
  return at < 0 ? { text, stack: '' } : { text: text.slice(0, at), stack: text.slice(at + 1) };
}

function stackDetails(stack: string): string {
  return stack === '' ? '' : `<details><summary>Where in the code</summary><pre>${escape(stack)}</pre></details>\n`;
}

function escape(text: string): string {
  return text.replaceAll('&', '&amp;').replaceAll('<', '&lt;').replaceAll('>', '&gt;');
}
