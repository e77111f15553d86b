// The search in the history of messages.
import { loginHint } from './account.js';
import { get } from './api.js';
import { element, empty, field, heading, name, names, row, section, select, table, warnings } from './elements.js';
import { filterForm, hiddenField, keyChips, messageCell, outcomeBadge, workflowField } from './messages.js';
import { link } from './route.js';
import { momentOf, short, withoutPath } from './text.js';

const outcomes = ['in-flight', 'delivered', 'partial', 'filtered', 'failed', 'on-error', 'held', 'dropped', 'returned', 'refused', 'repeat'];
const periods = [['', 'any time'], ['15m', 'last 15 minutes'], ['1h', 'last hour'], ['24h', 'last 24 hours'], ['168h', 'last 7 days']];

const filtersOf = ({ q, parent, workflow, outcome, since }) => ({ q, parent, workflow, outcome, since });

export function summariesTable(messages) {
  const hasKeys = messages.some((m) => m.keys.length > 0);
  const columns = [['Message', 'short'], ['Outcome', 'short'], hasKeys && ['Keys', 'keys'], ['Workflow', 'short'], ['Received', 'short'], ['Nodes', 'short'], ['Answer or error', 'text']];
  return table(columns.filter((column) => column), messages.map((m) => {
    const { outcome, error, answer } = m.item || m;
    const keys = m.item ? [{ name: m.item.key, values: [m.item.value] }] : m.keys;
    return row(`${m.workflow} ${m.messageId}`, messageCell(m.messageId, m.file, m.item?.value), outcomeBadge(outcome),
      ...(hasKeys ? [keyChips(keys)] : []), name(m.workflow), momentOf(m.receivedUnixNano), names(m.nodes), short(withoutPath(error, m.workflow) || answer, 200));
  }));
}

function draw(context, found) {
  const { parameters } = context;
  const filters = filtersOf(parameters);
  return section('history', heading(parameters.q ? ['History of ', name(parameters.q)] : 'History'),
    filterForm('history', parameters, hiddenField('q', parameters.q), workflowField(context),
      field('Outcome', select('outcome', parameters.outcome, [['', 'all'], ...outcomes.map((o) => [o, o])])), field('Received', select('since', parameters.since, periods))),
    loginHint('see business keys, and to search by them'), warnings(found.warnings),
    found.messages.length ? summariesTable(found.messages) : empty('No message was found.', parameters.q && ' The search needs a whole key, file name or id.'),
    element('div', { class: 'pager' }, parameters.cursor && link('history', filters, 'Newest'), found.cursor && link('history', { ...filters, cursor: found.cursor }, 'Older')));
}

export const historyView = { load: ({ parameters }) => get('history', { ...filtersOf(parameters), cursor: parameters.cursor }), draw };
