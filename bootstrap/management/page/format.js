// Formats JSON and XML. Only the white space between tokens changes: no number, escape or entity is ever parsed and written again.
import { compare } from './compare.js';

const maxDepth = 100;

// A token has its text, the gap before it in the source, and the gap that it gets when it is formatted.
const newLine = (depth) => `\n${'  '.repeat(depth)}`;
const opens = (text) => text === '{' || text === '[';
const closes = (text) => text === '}' || text === ']';

function jsonTokens(source) {
  JSON.parse(source.replace(/^\ufeff/, '')); // only as a check
  let depth = 0;
  let last = '';
  return [...source.trimEnd().matchAll(/(\s*)("[^"\\]*(?:\\[^][^"\\]*)*"|[{}[\],:]|[^\s{}[\],:]+)/gy)].map(([, gap, text]) => {
    if (closes(text)) depth--;
    const breaks = last === ',' || opens(last) !== closes(text);
    const token = { text, gap, formatted: breaks ? newLine(depth) : last === ':' ? ' ' : '' };
    if (opens(text) && ++depth > maxDepth) throw new Error('it is nested too deeply');
    last = text;
    return token;
  });
}

const xmlPiece = /<!--[^]*?-->|<!\[CDATA\[[^]*?]]>|<\?[^]*?\?>|<!DOCTYPE[^<>]*>|<(\/?)([^\s<>/!?"']+)(?=[\s/>])(?:"[^"]*"|'[^']*'|[^<>"'])*>|[^<]+/gy;

// xmlTokens makes one token of an element whose white space may matter: one with text, with xml:space, or without child elements.
function xmlTokens(source) {
  const tokens = [];
  const open = [];
  let gap = source.startsWith('\ufeff') ? '\ufeff' : '';
  let end = gap.length;
  for (const [text, closing, name] of source.slice(end).matchAll(xmlPiece)) {
    const parent = open.at(-1);
    end += text.length;
    if (/^[ \t\r\n]+$/.test(text)) {
      gap += text;
      continue;
    }
    if (closing && open.pop()?.name !== name) throw new Error(`${text} does not match its start tag`);
    tokens.push({ text, gap, formatted: tokens.length ? newLine(open.length) : '' });
    gap = '';
    if (closing && (parent.verbatim || !parent.hasChildren)) {
      tokens.length = parent.token + 1;
      tokens[parent.token].text = source.slice(parent.start, end);
    } else if (name && !closing) {
      if (parent) parent.hasChildren = true;
      if (!text.endsWith('/>')) open.push({ name, token: tokens.length - 1, start: end - text.length, verbatim: text.includes('xml:space') });
      if (open.length > maxDepth) throw new Error('it is nested too deeply');
    } else if (!text.startsWith('<') || text.startsWith('<![')) {
      if (!parent) throw new Error('it has text outside of its elements');
      parent.verbatim = true;
    }
  }
  if (end < source.length || open.length) throw new Error('a tag or an element is not closed');
  return tokens;
}

const isXML = (source) => /^\s*</.test(source);

// tokensOf throws an error if a text is neither JSON nor XML.
const tokensOf = (source) => (isXML(source) ? xmlTokens(source) : jsonTokens(source));

// sortedMembers returns the tokens of JSON with the members of each object in the order of their names.
function sortedMembers(tokens) {
  let at = 0;
  const value = () => {
    const first = tokens[at++];
    if (!opens(first.text)) return [first];
    const members = [];
    let comma;
    while (!closes(tokens[at].text)) {
      if (members.length) comma = tokens[at++];
      members.push(first.text === '{' ? [tokens[at++], tokens[at++], value()] : value());
    }
    if (first.text === '{') members.sort(([a], [b]) => Number(a.text > b.text) - Number(a.text < b.text));
    return [first, members.map((member, i) => (i ? [comma, member] : member)), tokens[at++]];
  };
  return value().flat(Infinity);
}

// formatted returns a text with indentation, or null if it is neither JSON nor XML. sorted is for comparisons, because a mapping reorders members.
export function formatted(source, sorted) {
  try {
    const tokens = tokensOf(source);
    return (sorted && opens(tokens[0].text) ? sortedMembers(tokens) : tokens).map((token) => token.formatted + token.text).join('');
  } catch {
    return null;
  }
}

// withoutIndent returns the text of a token. If that is an element whose children were deleted, their indentation does not become its value.
function withoutIndent({ text }, replaced) {
  const [, start, end] = /^(<[^>]*>)\n[ \n]*(<\/[^>]*>)$/.exec(text) || [];
  return start && replaced.some((token) => token.text === start) ? start + end : text;
}

// withLayoutOf returns an edited text with the white space of its source, so that nothing but the edits changes. It throws like tokensOf.
export function withLayoutOf(source, edited) {
  const [head, tail] = [source.slice(0, -source.trimStart().length), source.slice(source.trimEnd().length)];
  const runs = compare(tokensOf(source.trim()), tokensOf(edited), (token) => token.text);
  // Formatting begins a line with each token of XML. Spaces within a line are therefore content, as between two words with markup.
  const keepsSpaces = isXML(edited);
  const gapOf = (token, old) => (keepsSpaces && /^[ \t]+$/.test(token.gap) ? token.gap : old?.gap ?? '');
  return head + runs.flatMap(({ same, before, after }) => after.map((token, i) => gapOf(token, before[i]) + (same ? token.text : withoutIndent(token, before)))).join('').trimStart() + tail;
}
