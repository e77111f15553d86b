// The files of a release: how they are fetched and shown.
import { loginHint } from './account.js';
import { get } from './api.js';
import { element, paragraph } from './elements.js';
import { visible } from './text.js';

let last = {};

// getOfRelease repeats a request only when the master or its release has changed, because the node parses the files for it.
export async function getOfRelease({ cluster, operator }, path, parameters) {
  const { nodeId, release } = cluster.leader || cluster.own;
  const key = JSON.stringify([path, parameters, operator, nodeId, release]);
  if (last.key !== key || last.answer.nodeId !== nodeId) last = { key, answer: await get(path, parameters) };
  return last.answer;
}

export const operatorHint = (purpose) => loginHint(purpose) || paragraph('quiet', `You need the role operator to ${purpose}.`);

// listing shows the lines of a text. styleOf returns the class of a line.
export const listing = (label, text, styleOf = () => null) => element('pre', { class: 'source', tabindex: '0', role: 'group', 'aria-label': visible(label) },
  text.trimEnd().split(/\r?\n/).map((line) => element('span', { class: styleOf(line) }, line.replaceAll('\t', '    ') || ' ')));
