// The open and the ended incidents: the latest in the overview, and all of a period in a view.
import { get } from './api.js';
import { channelField, channelHeading } from './channel.js';
import { badge, element, empty, field, heading, name, names, paragraph, row, section, select, styled, table, warnings } from './elements.js';
import { link } from './route.js';
import { count, duration, millis, momentOf, number, plural } from './text.js';

const tones = { degraded: 'warn', failing: 'bad' };
const periods = [['', 'last 24 hours'], ['72h', 'last 3 days'], ['168h', 'last 7 days'], ['720h', 'last 30 days']];
const shownInOverview = 5;
const shownInView = 500;
const shownWorkflows = 5;

const endOf = ({ endUnixNano }) => (count(endUnixNano) ? momentOf(endUnixNano) : 'still open');
const raised = ({ times }) => times > 1 && `, raised ${number(times)} times`;

// alarmList has the alarms of an incident, each with its own times.
function alarmList({ alarms, alarmCount }) {
  const line = (a) => paragraph('', a.text, styled('quiet', ` (${momentOf(a.startUnixNano)} – ${endOf(a)}`, raised(a), ')'));
  return alarmCount > 1 && element('details', null, element('summary', null, plural(alarmCount, 'alarm')), alarms.map(line),
    alarmCount > alarms.length && paragraph('quiet', `and ${number(alarmCount - alarms.length)} more`));
}

function affected({ workflows, nodes }) {
  if (workflows.length === 0) return nodes.length > 0 ? names(nodes) : 'the cluster';
  return [workflows.slice(0, shownWorkflows).map((id, i) => [i > 0 && ', ', link('workflow', { id }, name(id))]),
    workflows.length > shownWorkflows && ` and ${number(workflows.length - shownWorkflows)} more`];
}

function incidentRow(i, at) {
  const [{ workflow, node }] = i.alarms;
  const isOpen = !count(i.endUnixNano);
  const lasted = Math.max(0, (isOpen ? at : millis(i.endUnixNano)) - millis(i.startUnixNano));
  return row([i.startUnixNano, i.code, workflow, node].join(' '), momentOf(i.startUnixNano), isOpen ? styled(tones[i.level], endOf(i)) : endOf(i),
    [duration(lasted), raised(i)], badge(tones[i.level], i.level), [i.cause, alarmList(i)], affected(i));
}

const columns = [['Start', 'short'], ['End', 'short'], ['Duration', 'short'], ['Level', 'short'], ['Cause', 'text'], ['Affected', 'wide']];
const incidentTable = ({ at }, incidents, most) => table(columns, incidents.slice(0, most).map((i) => incidentRow(i, at)));

export const loadIncidents = ({ channel }) => get('incidents', { channel });

// incidentsSection is the part of the overview. The verdict above it has what is wrong now, so it appears once an incident has ended.
export function incidentsSection(context, result) {
  const title = 'Incidents of the last 24 hours';
  if (result?.fault) return section('incidents', heading(title), paragraph('bad', result.fault));
  const incidents = result?.value.incidents || [];
  return incidents.some((i) => count(i.endUnixNano)) && section('incidents',
    heading(title, link('incidents', { channel: context.channel }, `Show all ${number(incidents.length)}`)), incidentTable(context, incidents, shownInOverview));
}

function draw(context, { incidents, warnings: notes }) {
  return [channelHeading(context, 'incidents'), section('incidents', heading('Incidents'),
    element('form', { class: 'filters', 'data-route': 'incidents', 'data-key': 'incident-filter' },
      field('Period', select('since', context.parameters.since, periods)), channelField(context), element('button', null, 'Filter')),
    warnings(notes), incidents.length > 0 ? incidentTable(context, incidents, shownInView) : empty('There was no incident in this period.'),
    incidents.length > shownInView && paragraph('quiet', `These are the latest ${number(shownInView)} of ${number(incidents.length)}. bootstrap health --since lists all.`))];
}

export const incidentsView = { load: ({ channel, parameters: { since } }) => get('incidents', { channel, since }), draw };
