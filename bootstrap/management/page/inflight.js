// The messages in flight that do not wait for an operator.
import { get } from './api.js';
import { action, badge, empty, heading, name, paragraph, row, section, table, warnings } from './elements.js';
import { messageCell, origin } from './messages.js';
import { count, duration, millis, number, unquoted } from './text.js';

const progress = (m) => (m.at ? `at ${m.at}` : [m.state, m.step && ` after ${m.step}`]);

// remedy is the action that ends the wait of a message, if there is one. A message behind another continues only after that one.
function remedy(m) {
  if (m.state === 'queued') return m.reason.startsWith('waits in an open group') && action('Close group …', 'close-group', { id: m.messageId });
  return !m.behind && action('Move to failed …', 'fail', { id: m.messageId });
}

function draw({ at, operator }, list) {
  const rows = list.messages.filter((m) => m.state !== 'failed' && m.state !== 'held').map((m) => row(m.messageId, // an older master sends those too
    messageCell(m.messageId), name(m.workflow), progress(m), duration(Math.max(0, at - millis(m.receivedUnixNano))), number(m.bytes),
    [unquoted(m.reason), m.possibleDuplicate && [' ', badge('warn', 'receiver may have it')]],
    operator && [action('View', 'look', { id: m.messageId, path: 'inflight' }), remedy(m), action('Drop …', 'abort', { id: m.messageId })]));
  const columns = [['Message', 'short'], ['Workflow', 'short'], ['State', 'short'], ['Age', 'short age'], ['Bytes', 'number'], ['Waits because', 'text'], ['', 'actions']];
  return section('inflight', heading('Messages in flight'), origin(list), warnings(list.faults), rows.length ? table(columns, rows) : empty('No message is in flight.'),
    count(list.leftOut) > 0 && paragraph('quiet', `These are the oldest; ${number(list.leftOut)} more are not shown. bootstrap inflight list has them all.`));
}

export const inflightView = { load: () => get('inflight/active', { of: 'cluster' }), draw };
