// Each workflow, drawn as its steps.
import { action, badge, bars, clipped, element, empty, facts, heading, name, names, paragraph, section, styled } from './elements.js';
import { link } from './route.js';
import { count, duration, millis, momentOf, number, plural, rate, short, withoutPath } from './text.js';

// The counts below a workflow. Those after the first two are shown if they are not zero.
const fates = [['received', 'received'], ['produced', 'produced'], ['filtered', 'filtered'], ['inFlight', 'in flight'], ['stored', 'failed'], ['onError', 'sent to on-error'],
  ['added', 'added by services'], ['merged', 'merged'], ['repeated', 'repeated'], ['dropped', 'dropped'], ['returned', 'returned to the source']];

const figure = (label, value, tone) => element('div', { class: tone || '' }, element('dt', null, label), element('dd', null, value));

// stepBox draws one step. load is the workflow in the verdict, causes are the groups of its failed messages.
function stepBox(w, load, step, causes, reasons) {
  const consumer = step.kind === 'consumer';
  const failed = causes.filter((c) => c.errorStep === step.id).reduce((sum, c) => sum + count(c.count), 0);
  const blamed = reasons.filter((r) => r.step === step.id);
  const unconnected = w.unconnected && w.unconnected.step === step.id && w.unconnected;
  let tone = '';
  if (blamed.some((r) => r.level === 'failing')) tone = 'bad';
  else if (blamed.length || unconnected || failed > 0 || step.errorsPerSecond > 0) tone = 'warn';
  return element('li', { class: `step ${tone}`, 'data-key': step.id },
    element('div', { class: 'kind' }, step.kind === step.id ? step.type : `${step.kind} · ${step.type}`), element('h4', null, clipped(step.id)),
    element('dl', { class: 'figures' }, figure('rate', rate(step.perSecond)),
      figure(consumer ? 'backlog' : 'waiting', consumer && load.backlog === null ? '–' : number(step.waiting)),
      figure('errors', number(step.errors), step.errorsPerSecond > 0 && 'bad')),
    unconnected ? paragraph('bad', `No connection since ${momentOf(unconnected.sinceUnixNano)}: ${short(unconnected.error, 160)}`)
      : step.errorsPerSecond > 0 && step.cause && paragraph('bad', step.cause),
    failed > 0 && paragraph('', link('failed', { workflow: w.id }, `${plural(failed, 'message')} failed here`)));
}

// accountOf returns the counts of a workflow. For one with nodes: all they are the sums of the shares.
function accountOf(w, shares) {
  const shared = shares.flatMap((share) => share.workflows).filter((other) => other.id === w.id);
  if (!shared.length) return w.account || { received: w.received, produced: w.produced, inFlight: w.inFlight };
  const sum = (key) => shared.reduce((total, other) => total + count(other[key]), 0);
  return { received: sum('received'), produced: sum('produced'), inFlight: sum('inFlight'), stored: sum('failed') };
}

function totals(w, load, shares) {
  const account = accountOf(w, shares);
  const parts = fates.filter(([key], i) => i < 2 || count(account[key]) > 0).map(([key, label]) => `${number(account[key])} ${label}`);
  if (count(w.held) > 0) parts.push(`${number(w.held)} held`);
  if (count(w.restarts) > 0) parts.push(plural(w.restarts, 'restart'));
  if (load && count(load.oldestAgeNanos) >= 1e9) parts.push(`the oldest has waited ${duration(millis(load.oldestAgeNanos))}`);
  return parts.join(' · ');
}

function workflow(w, health, shares, causes, operator) {
  const load = health && health.workflows.find((l) => l.id === w.id);
  const reasons = health ? health.reasons.filter((r) => r.workflow === w.id) : [];
  const stopped = w.state === 'stopped' || w.state === 'failed';
  return element('article', { class: 'workflow', 'data-key': `workflow-${w.id}` },
    element('div', { class: 'heading' },
      element('h3', null, styled('quiet', name(w.channel), ' / '), name(w.id), ' ', badge(w.state === 'started' ? 'plain' : 'warn', w.state),
        load && load.nodes.length > 1 && [' ', badge('info', `on ${load.nodes.length} nodes`)]),
      element('div', { class: 'tools' },
        w.lastHour.some((n) => n > 0) && [styled('quiet', 'last hour'), bars(w.lastHour, 60, `messages in each of the last ${w.lastHour.length} minutes, at most ${Math.max(...w.lastHour)}`)],
        link('history', { workflow: w.id }, 'History'), operator && (stopped ? action('Start …', 'start', { id: w.id }) : action('Stop …', 'stop', { id: w.id })))),
    load && element('ol', { class: 'steps' }, load.steps.map((step) => stepBox(w, load, step, causes.filter((c) => c.workflow === w.id), reasons))),
    paragraph('quiet', totals(w, load, shares)), w.lastError && paragraph('quiet', 'Last error: ', short(withoutPath(w.lastError, w.id), 300)));
}

export function workflowsSection({ cluster, operator }, causes) {
  const { own, leader } = cluster;
  const { program, workflows } = leader || own;
  const programSection = program && section('program', heading('Program'),
    facts([['State', program.state], ['Restarts', count(program.restarts)], program.lastExit && ['Last exit', program.lastExit]]));
  if (!workflows.length) return programSection;
  const content = leader ? workflows.map((w) => workflow(w, own.health, leader.shares || [], causes, operator))
    : empty('No metrics, because no master has answered: ', names(workflows.map((w) => w.id)));
  return [programSection, section('work', heading('Workflows', leader && styled('quiet', `Rates of the last minute; counts since ${own.alone ? 'the start' : 'the last takeover'}`)), content)];
}
