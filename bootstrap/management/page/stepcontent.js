// The content at each step of a timeline, with what the step has changed.
import { compare } from './compare.js';
import { element, paragraph, styled } from './elements.js';
import { formatted } from './format.js';
import { bySegment, contentOf, decode, disclosure, textBlock, verbatim } from './payload.js';
import { number, plural } from './text.js';

const contextLines = 3;
const maxLines = 1000;
const maxMarked = 400; // words of a line in which the changed ones are marked

const linesOf = (text) => (formatted(text, true) ?? bySegment(text)).split(/\r?\n/);
const wordsOf = (line) => line.match(/[\p{L}\p{N}]+|\s+|./gsu) || [];
const wordKey = (word, i, words) => (word === ',' && i === words.length - 1 ? ',\n' : word); // a final comma does not match one inside a value
const sameLine = (line) => styled('', verbatim(line));

// changedLine marks the words that the line in its place, if there is one, does not have.
function changedLine(tag, line, other) {
  const [words, others] = [wordsOf(line), wordsOf(other ?? line)];
  const runs = Math.max(words.length, others.length) > maxMarked ? [{ same: true, after: words }] : compare(others, words, wordKey);
  return element(tag, null, runs.map(({ same, after }) => after.length > 0 && (same ? verbatim(after.join('')) : element('mark', null, verbatim(after.join(''))))));
}

function runLines({ same, before, after }) {
  if (!same) {
    const side = (tag, lines, others) => lines.slice(0, maxLines).map((line, i) => changedLine(tag, line, lines.length === others.length ? others[i] : null));
    return [...side('del', before, after), ...side('ins', after, before)];
  }
  const hidden = after.length - 2 * contextLines;
  if (hidden < 2) return after.map(sameLine);
  return [...after.slice(0, contextLines).map(sameLine), styled('quiet', `… ${plural(hidden, 'unchanged line')}`), ...after.slice(-contextLines).map(sameLine)];
}

// changesOf shows a part beside its earlier version, which may be missing.
function changesOf(part, earlier) {
  if (!earlier) return contentOf(part);
  if (earlier.content === part.content) return disclosure(part.truncated ? 'Its beginning is unchanged' : 'Unchanged', contentOf(part));
  const [before, after] = [earlier, part].map((p) => decode(p.content, p.truncated));
  if (before === null || after === null) return contentOf(part);
  const isJSON = [before, after].every((text) => /^\s*[{[]/.test(text) && formatted(text));
  const runs = compare(linesOf(before), linesOf(after), (line) => (isJSON ? line.replace(/,$/, '') : line)); // a new member adds a comma to the one before
  if (runs.every((run) => run.same)) return disclosure('Only white space or the order of members has changed', contentOf(part));
  const lines = runs.flatMap(runLines);
  const isRewritten = runs.length === 1 && lines.length > 2;
  if (isRewritten) return [paragraph('quiet', 'Every line has changed.'), contentOf(part)];
  return [element('pre', { class: 'changes', tabindex: '0' }, lines.slice(0, maxLines)), lines.length > maxLines && paragraph('quiet', 'There are more changes.'),
    disclosure('Unformatted', textBlock(after))];
}

// earlierPart finds a part in an earlier content: by its name or, if the number of parts is the same, by its position.
const earlierPart = (part, content, earlier) => earlier?.parts.find((p) => p.name !== '0' && p.name === part.name)
  || (earlier?.totalParts === content.totalParts && earlier.parts.find((p) => p.number === part.number));

function contentView(content, earlier) {
  const { kind, status, parts, totalParts } = content;
  const title = { input: 'Input', output: 'Output', reply: `Reply: ${status}` }[kind];
  const partView = (part) => [totalParts > 1 && paragraph('quiet', `Part ${number(part.number)} of ${number(totalParts)}`),
    part.content && changesOf(part, earlierPart(part, content, earlier)), !part.content && !part.truncated && paragraph('quiet', 'Empty.'),
    part.truncated && paragraph('quiet', part.content ? 'The content is longer, and was cut.' : 'Not kept: it is streamed, or beyond the size limit.')];
  return element('div', { class: `content ${kind}` }, element('h3', null, title),
    parts.length ? partView(parts[0]) : paragraph('quiet', 'Not kept: it is beyond the size limit, or the disk was too slow.'),
    parts.length > 1 && disclosure(`The next ${plural(parts.length - 1, 'part')}`, parts.slice(1).map(partView)));
}

// withContentViews adds views, the elements of its contents, to each event. A step that runs again is compared with its own earlier input,
// which shows the correction of an operator.
export function withContentViews(events) {
  const inputs = new Map();
  let latest;
  return events.map((e) => {
    const [inputsNow, outputs, replies] = ['input', 'output', 'reply'].map((kind) => e.contents.filter((c) => c.kind === kind));
    const views = inputsNow.map((input) => contentView(input, inputs.get(e.step) || latest));
    latest = inputsNow.at(-1) || latest;
    if (['started', 'service', 'produce'].includes(e.kind)) inputs.set(e.step, latest);
    views.push(...outputs.map((output) => contentView(output, latest)));
    const replyViews = replies.map((reply) => contentView(reply));
    const isAmbiguous = e.parts > 1 && replies.length > 0; // the history does not record which part a reply belongs to
    views.push(...(isAmbiguous ? [disclosure(`The last replies, to any of the ${plural(e.parts, 'part')}`, replyViews)] : replyViews));
    latest = outputs.at(-1) || latest;
    return { ...e, views };
  });
}
