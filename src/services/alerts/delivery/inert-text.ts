/**
 * Makes a text mean nothing to a chat: no mention, link or markup, in Slack's mrkdwn, Markdown or HTML. Only an operator's own
 * body needs this, where we cannot know which of them a field has. Their escapes differ and would show in plain fields, so the
 * signs are changed in a way that reads the same in all of them.
 */

/** These could hide text or reverse it. */
const controls = /[^\P{Cc}\n\t]|[\p{Cs}\u2028\u2029\u202a-\u202e\u2066-\u2069]/gu;
/** These signs work on their own, so each becomes its full-width twin. An underscore within a word does not. */
const signs = /[<>@*~`]|(?<![a-z\d])_|_(?![a-z\d])/gi;
const fullWidthOffset = 0xfee0;
/** These work only with what follows them, so a zero-width space goes between. */
const openings = new RegExp(
  [
    /:(?=\/|[a-z+-][\w+-]*:)/u, // a URL, or an emoji
    /(?<=\S)\.(?=\p{L}{2})|(?<=www)\./u, // a host name
    /\](?=[(:[])/u, // a link in Markdown
    /&(?=#?\w+;)/u, // an entity
    /#(?=\p{L})/u, // a channel
    /\{(?=\{)/u, // a function of Adaptive Cards
    /^(?=[ \t]*(?:[-+#=|:]+|\d+[.)])(?:\s|$))/u, // a list, a heading or a table
  ]
    .map(({ source }) => source)
    .join('|'),
  'gimu',
);

export function inertText(text: string): string {
  return text
    .replaceAll(/\r\n?/g, '\n')
    .replaceAll(controls, '\ufffd')
    .replaceAll(openings, '$&\u200b')
    .replaceAll(signs, (sign) => String.fromCharCode(sign.charCodeAt(0) + fullWidthOffset));
}
