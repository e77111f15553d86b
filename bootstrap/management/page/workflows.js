// The workflows: a few with their steps, many as a list, and the view of one.
import { isAdministrator } from './account.js';
import { get } from './api.js';
import { activitySection } from './chart.js';
import { shownTerm, waitingCount } from './cluster.js';
import { descriptionSections, loadDescription, nextRun } from './definition.js';
import { action, badge, clipped, element, empty, facts, heading, name, names, paragraph, row, section, styled, table } from './elements.js';
import { turnTotals } from './order.js';
import { failedText, outcomesText } from './outcomes.js';
import { link } from './route.js';
import { stepTree } from './steps.js';
import { count, duration, millis, momentOf, number, plural, rate, short, stepTime, withoutPath } from './text.js';

const mostWithSteps = 3;

// showsAllSteps reports whether the overview shows the steps of each workflow.
export const showsAllSteps = ({ own, leader }) => (leader || own).workflows.length <= mostWithSteps;

// The account of parts in this term. Those after the first two are shown if they are not zero.
const fates = [['received', 'received'], ['produced', 'produced'], ['filtered', 'filtered'], ['inFlight', 'in flight'], ['stored', 'failed'], ['onError', 'sent to on-error'],
  ['added', 'added by services'], ['merged', 'merged'], ['repeated', 'repeated'], ['dropped', 'dropped'], ['returned', 'returned to the source']];

const optional = (request) => request.catch(() => null);

// loadMeasures fetches the counts and the times of one workflow, or of all. There are no times during a takeover.
export async function loadMeasures({ own, leader }, id) {
  const { length } = (leader || own).workflows;
  const [activity, profile] = await Promise.all([length > 0 && optional(get('activity', { workflow: id })),
    leader && length > 0 && (id || length <= mostWithSteps) && optional(get('profile', { workflow: id }))]);
  return { activity, profiles: profile ? profile.workflows : [] };
}

const tones = ['bad', 'warn', 'plain']; // the worst first

// flowOf gathers what is known of a workflow. load is its part of the verdict.
export function flowOf(w, health, { activity, profiles = [] }, causes) {
  const load = health && health.workflows.find((l) => l.id === w.id);
  const reasons = health ? health.reasons.filter((r) => r.workflow === w.id) : [];
  let tone = 'plain';
  if (reasons.some((r) => r.level === 'failing')) tone = 'bad';
  else if (reasons.length || !['started', 'ended'].includes(w.state) || w.unconnected || (load && load.steps.some((s) => s.errorsPerSecond > 0))) tone = 'warn';
  return { w, load, reasons, tone, causes: causes.filter((c) => c.workflow === w.id), profile: profiles.find((p) => p.id === w.id),
    counts: activity && (activity.workflows[w.id] || {}), perSecond: load ? load.perSecond : 0 };
}

const stateBadge = ({ w, tone, reasons }) => badge(tone, w.state === 'started' && reasons.length ? reasons[0].level : w.state);

// The counts are saved and shared at intervals, and a crash loses the last interval.
const takeoverNote = (activity) => activity && activity.minutes.some((m) => m.takeover)
  && paragraph('quiet', 'Counts can miss the last moments before a crash, so they may be too low. That does not mean that a message was lost.');

// waitsAsPlanned reports whether the whole backlog of a source is in a planned wait.
export const waitsAsPlanned = (load) => count(load.plannedBacklog) >= count(load.backlog);

// backlogLine shows what is still at the source, and how much of that is not due yet.
function backlogLine({ load }) {
  if (!load || count(load.backlog) <= 0) return null;
  const backlog = `Backlog of ${number(load.backlog)} at the source`;
  if (count(load.plannedBacklog) <= 0) return paragraph('quiet', backlog);
  const planned = waitsAsPlanned(load) ? 'it waits' : `${number(load.plannedBacklog)} of them waiting`;
  return paragraph('quiet', `${backlog} · ${planned} as planned, such as for the next poll or for files to be complete`);
}

function totals({ w, load, counts, perSecond }) {
  const parts = [`${rate(perSecond)} now`];
  if (counts) parts.push(`in 12 hours ${outcomesText(counts.outcomes)}`);
  if (load && count(load.refused) > 0) parts.push(`${plural(load.refused, 'request')} refused`);
  if (load && count(load.turnedAway) > count(load.refused)) parts.push(`${plural(load.turnedAway, 'request')} turned away`);
  parts.push(...turnTotals(w));
  if (count(w.restarts) > 0) parts.push(plural(w.restarts, 'restart'));
  if (load && count(load.oldestAgeNanos) >= 1e9) parts.push(`the oldest has waited ${duration(millis(load.oldestAgeNanos))}`);
  return parts.join(' · ');
}

// changesLine shows what a workflow with changes compares its next list with.
function changesLine({ changes: c }) {
  if (!c) return null;
  if (c.obstacle) return paragraph('notice warn', `Nothing is read: ${c.obstacle}`);
  const { last } = c;
  const parts = [`${number(c.keys)} keys`];
  if (count(c.pending)) parts.push(`${number(c.pending)} changes pending`);
  if (count(c.unsure)) parts.push(`${number(c.unsure)} to be sent again`);
  if (!last) return paragraph('quiet', [...parts, 'no list yet'].join(' · '));
  const result = last.refused ? 'refused' : `${number(last.added)} added, ${number(last.changed)} changed, ${number(last.removed)} removed`;
  parts.push(`last list ${momentOf(last.readUnixNano)}: ${result}`);
  if (last.problem) parts.push(last.problem);
  return paragraph(last.problem ? 'notice warn' : 'quiet', parts.join(' · '));
}

// positionLine shows how far a consumer that polls has read.
function positionLine({ position: p }) {
  if (!p) return null;
  if (p.refusal) return paragraph('notice warn', `Nothing is read: ${p.refusal}`);
  const parts = [p.value ? `Position ${p.value}` : 'Position at the start'];
  if (p.newest && p.newest !== p.value) parts.push(`read up to ${p.newest}`);
  if (count(p.lagNanos) >= 1e9) parts.push(`lags by ${count(p.caughtUpUnixNano) ? '' : 'at least '}${duration(millis(p.lagNanos))}`);
  if (count(p.caughtUpUnixNano)) parts.push(`last complete poll ${momentOf(p.caughtUpUnixNano)}`);
  if (p.waiting) parts.push(`waits at its limit of ${number(p.limit)} items`);
  return paragraph('quiet', parts.join(' · '));
}

function card(flow, { cluster, operator }, schedule) {
  const { w, load } = flow;
  const shown = { id: w.id, term: shownTerm(cluster.leader) };
  const stopped = w.state === 'stopped' || w.state === 'failed';
  return element('article', { class: 'workflow', 'data-key': `workflow-${w.id}` },
    element('div', { class: 'heading' },
      element('h3', null, styled('quiet', name(w.channel), ' / '), link('workflow', { id: w.id }, name(w.id)), ' ', stateBadge(flow),
        load && load.nodes.length > 1 && [' ', badge('info', `on ${load.nodes.length} nodes`)]),
      element('div', { class: 'tools' },
        link('history', { workflow: w.id }, 'History'), operator && (stopped ? action('Start …', 'start', shown) : action('Stop …', 'stop', shown)))),
    paragraph('totals', totals(flow)), schedule, backlogLine(flow), positionLine(w), changesLine(w), stepTree(flow),
    w.lastError && paragraph('quiet', 'Last error: ', short(withoutPath(w.lastError, w.id), 300)));
}

function list(flows) {
  const line = (flow) => {
    const { w, counts, reasons } = flow;
    const problem = reasons.length ? reasons[0].text : withoutPath(w.lastError, w.id);
    return row(w.id, link('workflow', { id: w.id }, clipped(w.id)), stateBadge(flow), rate(flow.perSecond),
      counts && element('span', { title: outcomesText(counts.outcomes) }, number(counts.outcomes?.messages.received)),
      failedText(w, counts?.outcomes), counts && stepTime(counts.totalNanos / counts.finished), flow.tone !== 'plain' && short(problem, 160));
  };
  return element('div', { class: 'compact' }, table([['Workflow'], ['State', 'short'], ['Rate', 'number'], ['Received', 'number minor'], ['Failed', 'number minor'],
    ['Mean latency', 'number minor'], ['Problem', 'text']], flows.map(line)));
}

const programButtons = ({ pid }, leader) => (pid ? ['Restart', 'Stop'] : ['Start']).map((label) => action(`${label} …`, 'program', { action: label.toLowerCase(), label, term: shownTerm(leader) }));

export function workflowsSection({ cluster, channel, operator, parameters }, measures, causes) {
  const { own, leader } = cluster;
  const { program, workflows } = leader || own;
  const programSection = program && section('program', heading('Program', leader && isAdministrator() && programButtons(program, leader)),
    facts([['State', program.state], ['Restarts', count(program.restarts)], program.lastExit && ['Last exit', program.lastExit]]));
  if (!workflows.length) return programSection;
  const flows = workflows.map((w) => flowOf(w, own.health, measures, causes)).sort((a, b) => tones.indexOf(a.tone) - tones.indexOf(b.tone));
  const many = flows.length > mostWithSteps;
  let content = empty('No metrics, because no master has answered: ', many ? plural(flows.length, 'workflow') : names(workflows.map((w) => w.id)));
  if (leader) content = many ? list(flows) : flows.map((flow) => card(flow, { cluster, operator }));
  // The charts add up all channels.
  return [programSection, !channel && measures.activity && activitySection('', parameters, measures.activity),
    section('work', heading(many ? plural(flows.length, 'workflow') : 'Workflows', leader && many && styled('quiet', 'Rates of the last minute; counts of 12 hours')), content,
      leader && takeoverNote(measures.activity))];
}

export const workflowView = {
  async load(context) {
    const { cluster, parameters } = context;
    const [measures, description, failed] = await Promise.all([loadMeasures(cluster, parameters.id), loadDescription(context),
      waitingCount(cluster) > 0 && optional(get('failed', { of: 'cluster' }))]);
    return { measures, description, causes: failed ? failed.causes : [] };
  },
  draw(context, { measures, description, causes }) {
    const { cluster, parameters } = context;
    const w = (cluster.leader || cluster.own).workflows.find((other) => other.id === parameters.id);
    if (!w) return section('work', empty('There is no workflow ', name(parameters.id)));
    const flow = flowOf(w, cluster.own.health, measures, causes);
    const account = w.account && fates.filter(([key], i) => i < 2 || count(w.account[key]) > 0).map(([key, label]) => `${number(w.account[key])} ${label}`);
    return [section('work', flow.reasons.map((r) => paragraph(`notice ${flow.tone}`, r.text)), card(flow, context, nextRun(context, w, description)), takeoverNote(measures.activity),
      account && paragraph('quiet', `Parts on the master in this term: ${account.join(' · ')}`,
        count(w.account.returned) + count(w.account.stored) > 0 && '. A part counts again each time that it is redelivered or retried.')),
    measures.activity && activitySection('workflow', parameters, measures.activity), descriptionSections(context, description)];
  },
};
