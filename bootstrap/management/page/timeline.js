// The timeline of one message.
import { isLimited, operates, withLogin } from './account.js';
import { get } from './api.js';
import { action, badge, element, facts, heading, name, names, paragraph, section, styled, warnings } from './elements.js';
import { failedActions } from './failed.js';
import { summariesTable } from './history.js';
import { journeySection, stateBadge } from './journey.js';
import { keyChips, outcomeBadge } from './messages.js';
import { link } from './route.js';
import { eventsBeforeSplit } from './splitpart.js';
import { withContentViews } from './stepcontent.js';
import { count, duration, messageID, millis, momentOf, number, plural, withoutPath } from './text.js';

const maxShownValues = 50;

const messageLink = (id, value) => (id ? link('message', { id, value }, element('code', null, messageID(id))) : styled('quiet', 'withheld'));

const titles = {
  received: () => 'Received',
  resumed: (e) => ['Resumed', e.step && [' after ', name(e.step)]],
  corrected: (e) => ['Continues with the correction', e.step && [' after ', name(e.step)]],
  retried: (e) => [name(e.step), ' failed'],
  started: (e) => [name(e.step), ' started, and has no result'],
  service: (e) => [name(e.step), e.error ? ' failed' : ' finished'],
  produce: (e) => [name(e.step), e.error ? ' failed' : e.destination === 'queue' ? ' wrote to a queue' : ' delivered'],
  split: () => 'A part was split off',
  operator: (e) => [`Operator: ${e.action}`, e.operator && styled('quiet', ` by ${e.operator}`)],
  member: () => 'Has a member from',
  note: () => 'Note',
  end: (e) => ['Outcome ', outcomeBadge(e.outcome)],
};

function toneOf(e) {
  if (e.error || e.outcome === 'failed') return 'bad';
  if (e.kind === 'started') return 'warn';
  if (e.kind === 'operator' || e.kind === 'corrected') return 'info';
  return e.kind === 'service' || e.kind === 'produce' || e.outcome === 'delivered' ? 'good' : '';
}

function eventItem(e, start) {
  const details = [e.times > 1 ? `${e.times} times, last at ${momentOf(e.lastUnixNano)}` : e.attempt > 1 && `attempt ${e.attempt}`, count(e.tookNanos) >= 1e6 && `took ${duration(millis(e.tookNanos))}`, e.parts > 1 && plural(e.parts, 'part'),
    ...(e.fates.length > 1 || e.fates.some((f) => f.parts > 1) ? e.fates.map((f) => `${number(f.parts)} ${f.name}`) : []), e.rebuilt && 'reconstructed from the mirror'].filter((d) => d);
  return element('li', { class: `event ${toneOf(e)}` },
    element('div', { class: 'when' }, momentOf(e.unixNano), styled('quiet', `+${duration(Math.max(0, millis(e.unixNano) - start))}`)),
    element('div', { class: 'what' },
      element('div', null, element('strong', null, Object.hasOwn(titles, e.kind) ? titles[e.kind](e) : e.kind), details.length > 0 && styled('quiet', ` · ${details.join(' · ')}`),
        e.possibleDuplicate && [' ', badge('warn', 'possible duplicate')]),
      e.error && paragraph('error', e.error), e.answer && paragraph('', styled('quiet', e.error && e.parts > 1 ? 'Answer to other parts: ' : 'Answer: '), e.answer), e.detail && paragraph('quiet', e.detail),
      e.relatedId && paragraph('', messageLink(e.relatedId)), e.views.map((view) => view.cloneNode(true))));
}

// folded makes one event of consecutive attempts of a step that failed with the same error.
function folded(events, workflow) {
  const out = [];
  for (const event of events) {
    const e = { ...event, error: withoutPath(event.error, workflow), times: 1 };
    const before = out.at(-1);
    const isAttempt = (x) => x.error && ['retried', 'service', 'produce'].includes(x.kind);
    if (before && isAttempt(before) && isAttempt(e) && ['error', 'step', 'node', 'term'].every((key) => before[key] === e[key])) {
      before.views = [...before.views, ...e.views.filter((view) => !before.views.some((other) => other.isEqualNode(view)))];
      Object.assign(before, { times: before.times + 1, lastUnixNano: e.unixNano, tookNanos: 0, possibleDuplicate: before.possibleDuplicate || e.possibleDuplicate });
    } else {
      out.push(e);
    }
  }
  return out;
}

// timeline has a heading wherever the node or the term changes.
function timeline(events) {
  const start = events.length ? millis(events[0].unixNano) : 0;
  return element('ol', { class: 'timeline' }, events.map((e, i) => {
    const before = events[i - 1];
    const moved = !before || before.node !== e.node || before.term !== e.term;
    const takeover = before && before.term && e.term && before.term !== e.term;
    return [moved && element('li', { class: `stage ${takeover ? 'takeover' : ''}` }, takeover ? 'After a takeover, on ' : 'On ', name(e.node), e.term && ` in term ${e.term}`), eventItem(e, start)];
  }));
}

const receiverFacts = ({ destination, answer }) => [destination && ['Destination', destination], answer && ['Answer', answer]];

// waitingActions returns the buttons for a message that waits for an operator.
const waitingActions = (m) => ['failed', 'held'].includes(m?.outcome) && failedActions(m.messageId, m.outcome === 'held');

// wholeBadge is the state of the whole message. If there is an item, the journey is that of the item alone.
const wholeBadge = (m) => (m.item && m.outcome === 'delivered' && m.destination === 'queue' ? badge('plain', 'queued') : stateBadge(m.outcome, !m.item && m.journey));

// itemSection shows what became of one value of a business key, such as one order of a file.
const itemSection = ({ item, workflow, journey }, tools) => section('item', heading([name(`${item.key} ${item.value}`), ' ', stateBadge(item.outcome, journey)], tools),
  facts([item.step && ['Step', name(item.step)], ...receiverFacts(item), item.error && ['Error', withoutPath(item.error, workflow)],
    item.messageIds.length > 0 && ['Split off as', item.messageIds.map((id) => [messageLink(id), ' '])]]),
  paragraph('quiet', 'The rest of this page is about the whole message that it came in.'));

const earlierSection = (events) => section('earlier', heading('Steps before it was split off'),
  events.map((e) => [paragraph('stage', name(e.step)), e.views.map((view) => view.cloneNode(true))]));

// copyLabel reminds an operator who has searched for one order that a copy has the whole file.
function copyLabel(m, events) {
  const since = Math.max(0, events.findLastIndex((e) => e.kind === 'corrected'));
  const parts = Math.max(0, ...events.slice(since).map((e) => e.parts));
  if (parts > 1) return `Send a copy of all ${number(parts)} parts …`;
  return m.item ? 'Send a copy of the whole message …' : 'Send a copy …';
}

function draw(context, { message: m, earlier, events, related, warnings: notes }) {
  const operator = operates(m.workflow);
  const id = m.messageId;
  const stuck = m.journey?.stages.find((s) => s.id === id && s.waitsFor === 'retry');
  const tools = operator && (waitingActions(m) || (stuck && [action('View', 'look', { id, path: 'inflight' }), action('Move to failed …', 'fail', { id, version: stuck.version })])
    || (m.hasPayload && [action('View', 'look', { id, path: 'history' }), m.outcome !== 'in-flight' && action(copyLabel(m, events), 'resend', { id })]));
  const splitOff = m.item?.messageIds.length === 1 && related.find((r) => r.messageId === m.item.messageIds[0]);
  const whole = { id: m.parentId, value: m.item?.value || m.keys[0]?.values[0] };
  return [
    journeySection(m.journey, context, m.item?.value),
    m.item && itemSection(m, operator && waitingActions(splitOff)),
    section('message', heading([name(m.file || 'Message'), ' ', wholeBadge(m)], tools), warnings(notes),
      facts([id && ['Id', element('code', null, messageID(id))], ['Workflow', link('workflow', { id: m.workflow }, m.workflow)], ...receiverFacts(m),
        m.keys.length > 0 && ['Business keys', keyChips(m.keys, maxShownValues)], m.source && ['Source', m.source], ['Received', momentOf(m.receivedUnixNano)], ['Nodes', names(m.nodes)],
        m.repeats > 0 && ['Repeats dropped', m.repeats], m.parentId && ['Part of', messageLink(whole.id, whole.value)], m.originalId && ['Copy of', messageLink(m.originalId)]])),
    earlier.length > 0 && earlierSection(earlier),
    section('timeline', heading('Timeline'), timeline(folded(events, m.workflow)),
      m.parentId && earlier.length === 0 && paragraph('quiet', 'Its earlier steps are in the timeline of ', link('message', whole, 'the whole message'), '.'),
      operator && !m.parentId && events.every((e) => e.views.length === 0) && paragraph('quiet', 'A workflow with history: steps also shows the content after each step.')),
    related.length > 0 && section('related', heading('Parts, copies and groups', id && link('history', { parent: id }, 'Show all')), summariesTable(related)),
  ];
}

async function load({ parameters: { id, value } }) {
  const plain = isLimited() && await get('history/show', { id, value }); // the workflow decides whether the user may see the steps
  const operator = operates(plain.message?.workflow);
  const shown = (!operator && plain) || await get('history/show', { id, value, steps: operator && 'true' });
  const earlier = operator && shown.message.parentId ? await eventsBeforeSplit(shown.message) : [];
  const all = withContentViews([...earlier, ...shown.events]);
  return { ...shown, earlier: all.slice(0, earlier.length), events: all.slice(earlier.length) };
}

export const timelineView = withLogin('message', 'Message', { load, draw });
