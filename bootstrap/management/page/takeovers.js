// The changes of role of all nodes.
import { get } from './api.js';
import { peersOf } from './cluster.js';
import { badge, element, empty, heading, name, names, paragraph, row, section, styled, table } from './elements.js';
import { link } from './route.js';
import { duration, moment } from './text.js';

const stages = [['detection_ms', 'detect'], ['wait_ms', 'wait'], ['claim_ms', 'claim'], ['gate_ms', 'gate'], ['seal_ms', 'seal'], ['start_ms', 'start']];

// takeover is a row for a report: what it cost, and what became of the messages.
function takeover(c, detailed) {
  let cost = '';
  let fate = '';
  if (c.promotion) {
    const p = c.promotion;
    cost = [duration(stages.reduce((sum, [key]) => sum + p[key], 0)),
      detailed && element('div', { class: 'quiet' }, stages.filter(([key]) => p[key] >= 1).map(([key, text]) => `${text} ${duration(p[key])}`).join(', '))];
    fate = p.failed ? styled('bad', `does not run: ${p.failed}`) : `${p.replayed} replayed, ${p.held} held, ${p.dropped} dropped`;
  } else if (c.end) {
    const e = c.end;
    cost = [`drain ${duration(e.drain_ms)}`, e.successor ? [', ', name(e.successor), ` led after ${duration(e.takeover_ms)}`] : ''];
    fate = `${e.unfinished_count} unfinished`;
  } else if (c.return) {
    const r = c.return;
    fate = [`${r.dropped_count} dropped, as `, name(r.from), ` had finished them; ${r.possible_duplicates_count} possible duplicates`];
  }
  return row([c.node, c.term, c.what, c.time].join(' '), moment(Date.parse(c.time)), name(c.node), badge(c.promotion ? 'info' : 'plain', c.what), c.term, cost, fate, c.reason);
}

export const loadTakeovers = () => get('takeovers', { of: 'cluster' });

// takeoversSection shows the newest reports first; with most, only so many.
export function takeoversSection({ cluster }, reports, most) {
  const missing = peersOf(cluster.own).filter((p) => !p.witness && !cluster.said.has(p.nodeId)).map((p) => p.nodeId).sort();
  const rows = [...reports].reverse().slice(0, most).map((report) => takeover(report, !most));
  const columns = [['Time', 'short'], ['Node', 'short'], ['Event', 'short'], ['Term', 'short'], ['Duration'], ['Messages', 'wide'], ['Reason', 'text']];
  return section('takeovers', most ? heading('Latest takeovers', link('takeovers', null, 'Show more')) : heading('Takeovers'),
    rows.length ? table(columns, rows) : empty('No change of role is recorded.'),
    missing.length > 0 && paragraph('quiet', 'The reports of ', names(missing), ' are missing.'),
    !most && rows.length > 0 && paragraph('quiet', 'These are the latest reports. bootstrap takeovers lists all that a node has.'));
}

export const takeoversView = { load: loadTakeovers, draw: (context, reports) => takeoversSection(context, reports) };
