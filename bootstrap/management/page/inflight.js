// The messages in workflows and queues that do not wait for an operator.
import { isLoggedIn, limitHint, loginHint, operates } from './account.js';
import { get } from './api.js';
import { channelField, channelHeading } from './channel.js';
import { action, badge, element, empty, field, heading, row, section, select, styled, table, warnings } from './elements.js';
import { closeGroupButton, placeOf, situation } from './journey.js';
import { filterForm, keyChips, messageCell, workflowField } from './messages.js';
import { periodFields, withPeriod } from './period.js';
import { link } from './route.js';
import { count, duration, millis, number } from './text.js';

const pageSize = 50;

const filtersOf = ({ q, channel, workflow, queue, since, from, to }) => ({ q, channel, workflow, queue, since, from, to });

// shownOf is the data of a button, so that its action is refused if the message changes.
const shownOf = ({ id, version }) => ({ id, version });

// remedy is the action that ends the wait of a message, if there is one. A message behind another with its key continues only after that one.
const remedy = (m) => (m.queue ? closeGroupButton(m) : m.waitsFor !== 'key' && action('Move to failed …', 'fail', shownOf(m)));

function queueField({ cluster, parameters }) {
  const queues = new Set([...(cluster.leader?.queues || []).map((q) => q.name), parameters.queue].filter((queue) => queue));
  return queues.size > 0 && field('Queue', select('queue', parameters.queue, [['', 'all'], ...[...queues].map((queue) => [queue, queue])]));
}

// ownValue is the value of a business key that best distinguishes a member from the others on the page.
function ownValue(m, messages) {
  const uses = (value) => messages.filter((other) => other.keys.some((key) => key.values.includes(value))).length;
  return m.keys.map((key) => key.values[0]).sort((a, b) => uses(a) - uses(b))[0];
}

// messagesTable links a member to the message that has written it, because that has its history.
function messagesTable({ at }, messages) {
  const hasKeys = messages.some((m) => m.keys.length > 0);
  const columns = [['Message', 'short'], hasKeys && ['Keys', 'keys'], ['Where', 'short'], ['Age', 'short age'], ['State', 'text'], ['', 'actions']];
  return table(columns.filter((column) => column), messages.map((m, i) => row(m.id || `withheld-${i}`,
    m.queue ? messageCell(m.writtenBy, '', ownValue(m, messages)) : messageCell(m.id), ...(hasKeys ? [keyChips(m.keys)] : []), placeOf(m),
    count(m.unixNano) > 0 && duration(Math.max(0, at - millis(m.unixNano))), [situation(m), m.possibleDuplicate && badge('warn', 'receiver may have it')],
    operates(m.workflow) && [action('View', 'look', { id: m.id, path: 'inflight' }), remedy(m), action('Drop …', 'abort', shownOf(m))])));
}

function pager(parameters, { messages, matched }) {
  const offset = count(parameters.offset);
  const end = offset + messages.length;
  const page = (to, label) => link('inflight', { ...filtersOf(parameters), offset: to }, label);
  return element('div', { class: 'pager' }, messages.length > 0 && styled('quiet', `${number(offset + 1)} to ${number(end)} of ${number(matched)}`),
    offset > 0 && page(0, 'First'), offset > pageSize && page(offset - pageSize, 'Previous'), end < count(matched) && page(end, 'Next'));
}

function draw(context, list) {
  const { parameters } = context;
  const nothing = Object.keys(parameters).length > 0 ? 'No message here passes the filters.' : 'No message is in flight.';
  return [channelHeading(context, 'inflight'), section('inflight', heading('Messages in flight'),
    filterForm('inflight', parameters,
      isLoggedIn() && field('Text', element('input', { type: 'search', name: 'q', value: parameters.q || '', placeholder: 'Business key, file name or id' })),
      channelField(context), workflowField(context), queueField(context), periodFields(parameters)),
    loginHint('see ids and business keys, and to search by them'), parameters.q && limitHint('The search'), warnings(list.warnings),
    list.messages.length ? messagesTable(context, list.messages) : empty(nothing), pager(parameters, list))];
}

// loadOldest serves a cluster whose master cannot be searched, because there is none, or it is unreachable.
async function loadOldest(error) {
  const list = await get('inflight/active', { of: 'cluster' });
  const messages = list.messages.filter((m) => m.state !== 'failed' && m.state !== 'held').map((m) => ({
    ...m, id: m.messageId, keys: [], unixNano: m.receivedUnixNano, step: m.at, error: m.reason, waitsFor: m.behind && 'key', blockedBy: m.behind,
    ...(m.state === 'queued' && { queue: m.workflow.replace('queue:', ''), writtenBy: m.messageId }),
  }));
  return { messages, matched: messages.length, warnings: [`These are the oldest messages that ${list.nodeId} has. The search has failed: ${error.message}`, ...list.faults] };
}

function load({ parameters }) {
  const search = get('inflight/list', { ...withPeriod(filtersOf(parameters)), offset: parameters.offset, limit: pageSize });
  return Object.keys(parameters).length > 0 ? search : search.catch(loadOldest);
}

export const inflightView = { load, draw };
