/**
 * The safety rule "Advice is true and safe": the first step that a message advises destroys nothing. This reads every
 * string of the source, so it covers findings, errors, hints and log lines alike.
 */
import { readFileSync } from 'node:fs';
import path from 'node:path';
import ts from 'typescript';
import { expect, test } from 'vitest';
import { filesBelow } from '../support/sealing/bit-rot.js';

const destructiveSteps = [
  // The exceptions are no advice: S3's delete markers, SQL's DISCARD ALL, a list of rights, and the name of an operation.
  /(delete|destroy|discard|wipe) (?!markers|all( cannot|$)|or replace|X+$)/,
  /empty (it|its|the)\b/,
  /(shorten|lower) \S+ retention/,
  /remove (the |its |this )?(data )?directory/,
  /replace (the|this|that|a) node/,
  /(give|start|form) [^.;:(]*empty (data )?director/,
  /(run|use) [`"]logboom (\S+ delete|cluster (replace|remove|accept-rollback)|snapshot adopt-repository|[^`"]*--(yes|force|dismiss))/,
  /give --force/,
];
const harmlessVerbs =
  `add apply ask back bring change check choose copy correct create enlarge fix give join keep list make merge mount move put
  raise rename repair restart restore resume run save see set start stop take try use wait`.split(/\s+/);

const destructive = destructiveSteps.map(({ source }) => source).join('|');
/** A step is an imperative, so it begins a sentence or a clause. */
const step = new RegExp(
  `(?:^|[.:;,] )(?:so |or |first |then )*(?:(${destructive})|(?:${harmlessVerbs.join('|')})[ ,])`,
  'i',
);
const mayDestroy = new RegExp(destructive, 'i');

/** A leading question asks before a deletion, and is no advice. */
const beginsByDestroying = (message: string): boolean =>
  step.exec(message.replace(/^[^.?]+\? ?/, ''))?.[1] !== undefined;

/** Returns the text of a string or a concatenation, with X for each computed part. */
function textOf(node: ts.Node): string | undefined {
  if (ts.isStringLiteralLike(node)) return node.text;
  if (ts.isTemplateExpression(node))
    return [node.head, ...node.templateSpans.map(({ literal }) => literal)].map(({ text }) => text).join('X');
  if (!ts.isBinaryExpression(node) || node.operatorToken.kind !== ts.SyntaxKind.PlusToken) return undefined;
  return `${textOf(node.left) ?? 'X'}${textOf(node.right) ?? 'X'}`;
}

const isRun = (node: ts.Node): boolean => ts.isCallExpression(node) && node.expression.getText().endsWith('.run');

/** Help, questions and the names of operations say what a command does, and advise nothing. */
function isDescription(node: ts.Node): boolean {
  if (ts.isPropertyAssignment(node))
    return node.name.getText() === 'flagHelp' || (node.name.getText() === 'what' && isRun(node.parent.parent));
  return (
    ts.isCallExpression(node) && /\b(description|option|named|withNode|examples|ask)$/.test(node.expression.getText())
  );
}

function messagesIn(source: string): string[] {
  const messages: string[] = [];
  const visit = (node: ts.Node): void => {
    if (isDescription(node)) return;
    const text = textOf(node);
    if (text !== undefined && !(ts.isBinaryExpression(node.parent) && textOf(node.parent))) messages.push(text);
    node.forEachChild(visit);
  };
  visit(ts.createSourceFile('source.ts', source, ts.ScriptTarget.Latest, true));
  return messages;
}

test.each([
  [`'Delete a topic, or enlarge the disk.'`, true],
  [`'Enlarge the disk, ' + 'or delete a topic.'`, false],
  ['`${path} is damaged: ` + "empty the directory"', true],
  ['"If it is lost, run `logboom cluster replace 2`. Otherwise restart it."', true],
  [`'Retention will delete these records.'`, false],
  [`'Delete topic web?'`, false],
  [`'Is the disk full? Delete a topic.'`, true],
  [`command.description('delete a topic')`, false],
  [`attempts.run({ what: 'delete an object' }, send)`, false],
  [`report({ what: 'Delete an object.' })`, true],
])('the check itself judges %s', (source, isUnsafe) => {
  expect(messagesIn(source).some(beginsByDestroying)).toBe(isUnsafe);
});

test('no message begins its advice with a step that destroys data', () => {
  const root = path.resolve(import.meta.dirname, '../../src');
  const files = filesBelow(root).filter((file) => file.endsWith('.ts') && !file.includes('generated'));
  const unsafe = files.flatMap((file) => {
    const source = readFileSync(file, 'utf8');
    // Parsing takes most of the time, so the files without any such words are left out.
    if (!mayDestroy.test(source.replaceAll(/\\|['`] \+\s+['`]/g, ''))) return [];
    return messagesIn(source)
      .filter(beginsByDestroying)
      .map((message) => `${path.relative(root, file)}: ${message}`);
  });
  expect(unsafe).toEqual([]);
});
