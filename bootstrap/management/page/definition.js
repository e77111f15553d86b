// What the view of a workflow shows beside its counts: the next run, the recent warnings and the definition.
import { get } from './api.js';
import { element, empty, heading, name, names, paragraph, row, section, table } from './elements.js';
import { link } from './route.js';
import { getOfRelease, listing, operatorHint } from './source.js';
import { count, duration, fileName, millis, momentOf, number, unquoted } from './text.js';

const orFault = (request) => request.catch((error) => ({ fault: error.message }));

export async function loadDescription(context) {
  const { id } = context.parameters;
  const [recent, definition] = await Promise.all([orFault(get('workflow', { id })), context.operator && orFault(getOfRelease(context, 'workflow/definition', { id }))]);
  return { recent, definition };
}

export function nextRun({ at, cluster }, w, { recent: { nextRunUnixNano: next } }) {
  if (!count(next)) return null;
  const left = millis(next) - at;
  const runs = cluster.leader && w.state === 'started';
  return element('p', { 'data-key': 'next-run' }, `Next scheduled run: ${momentOf(next)}`, left >= 1000 && `, in ${duration(left)}`, !runs && ', if the workflow is running by then');
}

function warningsOf({ fault, warnings, unanswered }) {
  if (fault) return paragraph('bad', fault);
  const line = (w) => row(JSON.stringify([w.nodeId, w.step, w.text]), momentOf(w.unixNano), name(w.nodeId), w.step && name(w.step), number(w.count),
    [w.text, w.details.map((detail) => element('div', { class: 'quiet' }, unquoted(detail)))]);
  const columns = [['Latest', 'short'], ['Node', 'short'], ['Step', 'short'], ['Times', 'number'], ['Warning', 'text']];
  return [warnings.length ? table(columns, warnings.map(line)) : empty('No recent warnings.'),
    unanswered.length > 0 && paragraph('quiet', 'No answer from ', names(unanswered), '. Their logs may have further warnings.')];
}

function filesOf({ fault, files, digest, nodeId }) {
  if (fault) return paragraph('bad', fault);
  const content = ({ path, text, withheld }) => (withheld ? paragraph('quiet', `Not shown, because ${withheld}.`) : listing(path, text));
  const file = (f) => element('details', { 'data-key': f.path }, element('summary', null, name(fileName(f.path))), paragraph('quiet', name(f.path)), content(f));
  return [paragraph('quiet', `Release ${digest.slice(0, 12)} on `, name(nodeId), '. Secrets are hidden, and variables are not replaced.'), content(files[0]), files.slice(1).map(file)];
}

export function descriptionSections({ operator }, { recent, definition }) {
  if (!operator) return section('definition', heading('Warnings and definition'), operatorHint('see them'));
  return [section('warnings', heading('Recent warnings'), warningsOf(recent)),
    section('definition', heading('Definition', link('releases', null, 'Releases and changes')), filesOf(definition))];
}
