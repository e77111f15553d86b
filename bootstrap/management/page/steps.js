// The steps of a workflow as a tree, with their times.
import { badge, clipped, element, paragraph, styled } from './elements.js';
import { link } from './route.js';
import { count, momentOf, number, plural, short, stepTime, unquoted } from './text.js';

const titles = ['count', 'errors', 'median', 'p99', 'share'];

// trouble returns the tone and the notes of a step of the workflow itself. live is that step in the verdict.
function trouble({ w, reasons, causes }, live) {
  const failed = causes.filter((c) => c.errorStep === live.id).reduce((sum, c) => sum + count(c.count), 0);
  const blamed = reasons.filter((r) => r.step === live.id);
  const unconnected = w.unconnected && w.unconnected.step === live.id && w.unconnected;
  let tone = '';
  if (blamed.some((r) => r.level === 'failing')) tone = 'bad';
  else if (blamed.length || unconnected || failed > 0 || live.errorsPerSecond > 0) tone = 'warn';
  return { tone, notes: [
    unconnected ? paragraph('bad', `Unable to work since ${momentOf(unconnected.sinceUnixNano)}: ${short(unquoted(unconnected.error), 160)}`)
      : live.errorsPerSecond > 0 && live.cause && paragraph('bad', live.cause),
    failed > 0 && paragraph('', link('failed', { workflow: w.id }, `${plural(failed, 'message')} failed here`))] };
}

function figures(step) {
  const percent = `${Math.round(100 * (step.share || 0))}%`;
  const times = step.kind === 'consumer' ? ['–', '–', styled('quiet', `${percent} idle`)]
    : [stepTime(step.medianNanos), stepTime(step.p99Nanos), [element('meter', { value: step.share || 0, 'aria-hidden': 'true' }), styled('', percent)]];
  return element('dl', { class: 'figures' }, [number(step.count), styled(count(step.errors) > 0 && 'bad', number(step.errors)), ...times]
    .map((value, i) => element('div', null, element('dt', null, titles[i]), element('dd', null, value))));
}

function conditionOf(step, parent) {
  if (parent && parent.type === 'fallback' && step.kind === 'producer' && step !== parent.steps.find((s) => s.kind === 'producer')) return 'if that fails';
  return !step.condition || ['otherwise', 'on error'].includes(step.condition) ? step.condition : `if ${step.condition.trim().replace(/\s+/g, ' ')}`;
}

// item draws a step. outer has the steps around it.
function item(flow, step, outer) {
  const live = flow.load && flow.load.steps.find((s) => s.id === step.id);
  const { tone, notes } = live ? trouble(flow, live) : {};
  const label = outer.length && step.name.startsWith(outer[0].name) ? step.name.slice(outer[0].name.length + 1) : step.name;
  const condition = conditionOf(step, outer.at(-1));
  return element('li', { class: step.kind, 'data-key': step.id },
    element('div', { class: `step ${tone || ''}` },
      element('div', { class: 'title' }, condition && element('code', { class: 'case' }, short(condition, 70)), element('h4', null, clipped(label)),
        step.type !== label && styled('kind', step.type), flow.profile && flow.profile.bottleneck === step.id && badge('info', 'bottleneck'),
        live && count(live.waiting) > 0 && badge('plain', `${number(live.waiting)} waiting`)),
      figures(step), notes),
    step.steps.length > 0 && element('ol', null, step.steps.map((inner) => item(flow, inner, [...outer, step]))));
}

// stepTree draws the profile or, from a master without one, the steps in the verdict.
export function stepTree(flow) {
  const steps = flow.profile ? flow.profile.steps : (flow.load ? flow.load.steps : []).map((s) => ({ ...s, name: s.id, count: s.done, steps: [] }));
  return element('div', { class: 'steps' },
    element('div', { class: 'columns', 'aria-hidden': 'true' }, styled('', flow.profile ? `Steps on ${flow.profile.nodeId} since ${momentOf(flow.profile.sinceUnixNano)}` : 'Steps'),
      element('div', { class: 'figures' }, titles.map((title) => styled('', title)))),
    element('ol', null, steps.map((step) => item(flow, step, []))));
}
