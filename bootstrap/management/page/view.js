// What the page shows, section by section.
import { hearing, isThere, peersOf, roleOf, works } from './cluster.js';
import { bars, button, element, facts, name, names, paragraph, styled, table } from './elements.js';
import { count, duration, messageID, millis, moment, short } from './text.js';

const section = (key, ...content) => element('section', { 'data-key': key }, ...content);
const title = (...content) => element('h2', null, ...content);
const row = (key, ...cells) => ({ key, cells });

// actions are the buttons of a row, for an operator: each has a label, what operate.js is to do, and on what.
const actions = (...buttons) => element('div', { class: 'buttons' }, buttons.filter((b) => b).map(([label, what, data]) => button(label, { 'data-do': what, ...data })));

// ---- Who leads ----

export function headline({ own, leader, leaderId }) {
  if (own.alone) return works(own) ? [name(own.nodeId), ' works, without failover'] : [name(own.nodeId), ' does not work'];
  if (leader && !works(leader)) return [name(leaderId), ' leads, and does not work'];
  return leaderId ? [name(leaderId), ' leads'] : ['Nobody is known to lead'];
}

const isWell = ({ leader, leaderId }) => (leader ? works(leader) : Boolean(leaderId));

// next says who would lead if the master went now. Only the master knows the order.
function next({ own, leader, leaderId }) {
  if (own.alone || !own.election) return null;
  const nobody = ['Next', styled('bad', 'nobody could take over')];
  if (leader && leader.election) {
    const order = leader.election.order;
    return order.length ? ['Next', names(order), order.length > 1 ? ', in this order' : ''] : nobody;
  }
  const able = peersOf(own).filter((p) => p.nodeId !== leaderId && p.canLead && isThere(own, p)).map((p) => p.nodeId);
  if (own.canLead) able.push(own.nodeId);
  return able.length ? ['Next', able.length > 1 ? 'one of ' : '', names(able.sort())] : nobody;
}

function warnings({ own, said, masters }) {
  const notes = [];
  const paused = [...said.values()].find((s) => s.election && s.election.paused);
  if (paused) notes.push(['bad', `PAUSED by ${paused.election.pausedBy}: nobody is promoted, whatever happens`]);
  if (masters.length > 1) notes.push(['bad', `${masters.map((s) => s.nodeId).join(' and ')} lead at the same time`]);
  const by = new Map();
  for (const s of said.values()) {
    if (s.gateLapsed) {
      const until = s.election && s.election.servers ? `${s.election.servers} answer again` : 'a majority is heard again';
      notes.push(['bad', `The lease of ${s.nodeId} has lapsed: its work waits until ${until}`]);
    }
    for (const warning of s.warnings) by.set(warning, [...(by.get(warning) || []), s.nodeId]);
  }
  for (const [warning, ids] of by) notes.push(['warn', ids.length === 1 && ids[0] === own.nodeId ? warning : `${ids.join(', ')}: ${warning}`]);
  return notes.map(([style, text]) => paragraph(style, text));
}

function top(c, at, operator) {
  const { own, leader, leaderId } = c;
  const status = leader || own;
  const since = `${moment(at - millis(status.roleSinceNanos))} (${duration(millis(status.roleSinceNanos))})`;
  const rows = [];
  if (leader) rows.push(!own.alone && ['Since', since], leader.reason && ['Why', leader.reason], !works(leader) && ['Now', styled('warn', leader.phase)]);
  else if (leaderId) rows.push(['Since', since, ', as far as this node knows'], ['Why', 'see the page of ', name(leaderId)]);
  else rows.push(['Why', own.reason]);
  rows.push(next(c));
  return section('top', element('h1', { 'aria-live': 'polite', class: isWell(c) ? 'good' : 'bad' }, headline(c)), facts(rows), warnings(c),
    operator && own.election && actions(leader && ['Hand over …', 'handover', { 'data-nodes': leader.election ? leader.election.order.join(' ') : '' }],
      own.election.paused ? ['Resume …', 'resume'] : ['Pause …', 'pause']));
}

// ---- The work ----

// The parts that the columns of a workflow leave out.
const otherParts = [['added', 'added by services'], ['merged', 'put into others'], ['repeated', 'repeated'], ['dropped', 'dropped'], ['returned', 'back at the source']];

// rate is how many messages a minute have come in over the last hour, or since the master works. The first and the last minute are not whole.
function rate(minutes) {
  if (!minutes || !minutes.length) return '';
  const sum = (counts) => counts.reduce((total, n) => total + n, 0);
  const whole = minutes.slice(1, -1);
  const mean = sum(whole) / whole.length;
  const text = whole.length ? `${mean > 0 && mean < 10 ? mean.toFixed(1) : Math.round(mean)} a minute` : `${sum(minutes)} so far`;
  const label = `messages in each of the last ${minutes.length} minutes, at most ${Math.max(...minutes)}`;
  return [element('span', null, text), bars(minutes, 60, label)];
}

function workflow(w, operator) {
  const a = w.account || { received: w.received, produced: w.produced, onError: w.failed, inFlight: w.inFlight };
  const failed = count(a.onError) + count(a.stored);
  const notes = otherParts.filter(([key]) => count(a[key]) > 0).map(([key, text]) => `${count(a[key])} ${text}`);
  if (count(w.held) > 0) notes.push(`${count(w.held)} held`);
  if (count(w.restarts) > 0) notes.push(`${count(w.restarts)} restarts`);
  const lines = [notes.length ? element('div', null, notes.join(', ')) : ''];
  if (w.unconnected) {
    const since = moment(count(w.unconnected.sinceUnixNano) / 1e6);
    lines.push(element('div', { class: 'bad' }, `${w.unconnected.step} has no connection since ${since}: ${short(w.unconnected.error, 160)}`));
  }
  if (w.lastError) lines.push(element('div', { class: 'quiet' }, 'last error: ', short(w.lastError, 160)));
  if (operator) lines.push(actions(w.state === 'stopped' || w.state === 'failed' ? ['Start …', 'start', { 'data-id': w.id }] : ['Stop …', 'stop', { 'data-id': w.id }]));
  return row(`${w.channel}/${w.id}`, [w.channel, '/', name(w.id)], w.state === 'started' ? w.state : styled('warn', w.state), count(a.received),
    count(a.produced), count(a.filtered), failed ? styled('bad', failed) : 0, count(a.inFlight), rate(w.lastHour), lines);
}

function work({ own, leader, leaderId }, operator) {
  const s = leader || own;
  if (s.program) {
    const p = s.program;
    return section('work', title('Program'), facts([['State', p.state], ['Restarts', count(p.restarts)], p.lastExit && ['Last ended', p.lastExit]]));
  }
  if (!s.workflows.length) return null;
  if (!leader) {
    return section('work', title('Workflows'), paragraph('quiet', leaderId ? [name(leaderId), ' does the work, and its page has the figures: '] : 'Nobody is known to do the work: ',
      names(s.workflows.map((w) => `${w.channel}/${w.id}`))));
  }
  const numbers = ['Received', 'Produced', 'Filtered', 'Failed', 'In flight'].map((column) => [column, 'number']);
  return section('work', title('Workflows'), table([['Workflow'], ['State', 'short'], ...numbers, ['Last hour', 'rate'], ['Also']], s.workflows.map((w) => workflow(w, operator))),
    paragraph('quiet', 'Messages, or their parts, since ', own.alone ? 'the start.' : [name(leaderId), ' leads.']));
}

// ---- Messages ----

const messageCell = (m) => element('code', null, messageID(m.messageId));
const workflowCell = (m) => [m.channel && [m.channel, '/'], m.workflow];
const leftOut = (list, which, command) => count(list.leftOut) > 0 && paragraph('quiet', `The ${which} are shown, and ${count(list.leftOut)} more are not. bootstrap ${command} has them all.`);

// source says whose word a list is, if that is not the master's.
function source(list) {
  if (list.master) return '';
  return paragraph('quiet', 'This is what ', name(list.nodeId), ' has.', list.masterId && list.masterId !== list.nodeId ? [' See the page of ', name(list.masterId), ' as well.'] : '');
}

function waiting(failed, operator) {
  if (!failed) return null;
  const heading = title('Messages held or failed');
  if (failed.fault) return section('failed', heading, paragraph('bad', failed.fault));
  const list = failed.value;
  const rows = [...list.messages].reverse().map((m) => row(m.messageId, messageCell(m), workflowCell(m), m.held ? 'held' : 'failed',
    moment(count(m.failedUnixNano) / 1e6), m.attempts || '', [m.errorStep ? [m.errorStep, ': '] : '', short(m.error, 400), m.possibleDuplicate ? styled('warn', ' (a receiver may have it)') : '',
      operator && actions(['Content', 'look', { 'data-id': m.messageId, 'data-path': 'failed' }], m.held ? ['Release …', 'release', { 'data-id': m.messageId }] : ['Retry …', 'retry', { 'data-id': m.messageId }],
        ['Drop …', 'drop', { 'data-id': m.messageId }])]));
  return section('failed', heading,
    rows.length ? table([['Message'], ['Workflow', 'word'], ['State', 'short'], ['Since', 'short'], ['Tries', 'number'], ['Why']], rows) : paragraph('', 'None.'),
    leftOut(list, 'newest', 'failed list'), source(list), list.faults.map((fault) => paragraph('warn', fault)));
}

// stands says how far a message in flight is.
function stands(m) {
  if (m.at) return `at ${m.at}`;
  return [m.state, m.step && ` after ${m.step}`];
}

function underWay(inflight, at, operator) {
  if (!inflight) return null;
  const heading = title('Messages in flight');
  if (inflight.fault) return section('inflight', heading, paragraph('bad', inflight.fault));
  const list = inflight.value;
  const rows = list.messages.filter((m) => m.state !== 'failed' && m.state !== 'held').map((m) => row(m.messageId, messageCell(m), workflowCell(m), stands(m),
    duration(Math.max(0, at - count(m.receivedUnixNano) / 1e6)), count(m.bytes), [m.reason, m.possibleDuplicate ? styled('warn', ' a receiver may have it') : '',
      operator && actions(['Content', 'look', { 'data-id': m.messageId, 'data-path': 'inflight' }], ['Drop …', 'abort', { 'data-id': m.messageId }])]));
  return section('inflight', heading,
    rows.length ? table([['Message'], ['Workflow', 'word'], ['State', 'short'], ['Age', 'short'], ['Bytes', 'number'], ['Why']], rows) : paragraph('', 'None.'),
    leftOut(list, 'oldest', 'inflight list'), source(list), list.faults.map((fault) => paragraph('warn', fault)));
}

// ---- Nodes ----

function hears(heard, id) {
  const known = heard.get(id);
  if (!known) return styled('quiet', 'not known');
  const others = [...heard.keys()].filter((other) => other !== id).sort();
  const missing = others.filter((other) => !known.has(other));
  if (!missing.length) return others.length > 1 ? 'all others' : names(others);
  const found = others.filter((other) => known.has(other));
  return [found.length ? [names(found), '; '] : '', styled('bad', 'not ', names(missing))];
}

// mirrorOf is how far the mirror of a node is. The master knows that of all others.
function mirrorOf({ own, said, leader }, id) {
  const behind = (n) => (count(n) > 0 ? `, ${count(n)} behind` : '');
  const from = leader && leader.mirror ? leader : own;
  if (from.mirror && id === from.mirror.masterId) return 'leads';
  const peer = from.mirror && from.mirror.peers.find((p) => p.nodeId === id);
  if (peer) return peer.inSync ? 'in sync' + behind(peer.lagEntries) : styled('warn', (peer.connected ? 'not in sync' : 'not connected') + behind(peer.lagEntries));
  const mirror = said.has(id) && said.get(id).mirror;
  if (!mirror || !mirror.state) return '';
  return mirror.state.inSync ? 'in sync' + behind(mirror.behindEntries) : styled('warn', 'not in sync' + behind(mirror.behindEntries));
}

function couldLead(node, why) {
  if (node.role === 'ROLE_MASTER') return 'leads';
  if (node.witness) return 'no, it only votes';
  if (node.observer) return 'no, it only observes';
  return node.canLead ? 'yes' : styled('warn', 'no', why ? `: ${why}` : '');
}

function nodes(c, at) {
  const { own, said } = c;
  if (!own.election) return null;
  const heard = hearing(c);
  const line = (id, ago, peer) => {
    const s = said.get(id);
    const node = s ? { role: s.role, canLead: s.canLead, witness: s.election && s.election.witness, observer: s.election && s.election.observer } : peer;
    const gone = peer && (!isThere(own, peer) || (peer.replaced && !s));
    return row(id, [name(id), id === own.nodeId ? styled('quiet', ' (this page)') : ''], gone ? styled('bad', `not heard, was ${roleOf(peer)}`) : roleOf(node),
      s && !gone ? moment(at - millis(s.roleSinceNanos)) : '', ago, gone ? '' : couldLead(node, s ? s.cannotLead : peer.obstacle), mirrorOf(c, id), hears(heard, id), s ? s.version : '');
  };
  const rows = [line(own.nodeId, '', null), ...peersOf(own).map((p) => line(p.nodeId, `${duration(millis(p.ageNanos))} ago`, p))];
  rows.sort((a, b) => (a.key < b.key ? -1 : 1));
  return section('nodes', title('Nodes'),
    table([['Node'], ['Role'], ['Since', 'short'], ['Heard', 'short'], ['Could lead'], ['Mirror'], ['Hears'], ['Version']], rows),
    [...c.silent].map(([id, fault]) => paragraph('quiet', name(id), ' cannot be asked from here, so some of this is missing: ', fault)));
}

// ---- Takeovers ----

const stages = [['detection_ms', 'detect'], ['wait_ms', 'wait'], ['claim_ms', 'claim'], ['gate_ms', 'gate'], ['seal_ms', 'seal'], ['start_ms', 'start']];

// takeover is a row for a report: what it cost, and what became of the messages.
function takeover(c) {
  let cost = '';
  let fate = '';
  if (c.promotion) {
    const p = c.promotion;
    cost = [element('div', null, duration(stages.reduce((sum, [key]) => sum + p[key], 0))),
      element('div', { class: 'quiet' }, stages.filter(([key]) => p[key] >= 1).map(([key, text]) => `${text} ${duration(p[key])}`).join(', '))];
    fate = p.failed ? styled('bad', `does not run: ${p.failed}`) : `${p.replayed} replayed, ${p.held} held, ${p.dropped} dropped`;
  } else if (c.end) {
    const e = c.end;
    cost = [`drain ${duration(e.drain_ms)}`, e.successor ? [', ', name(e.successor), ` led after ${duration(e.takeover_ms)}`] : ''];
    fate = `${e.unfinished_count} unfinished`;
  } else if (c.return) {
    const r = c.return;
    fate = [`${r.dropped_count} dropped, as `, name(r.from), ` had finished them; ${r.possible_duplicates_count} possible duplicates`];
  }
  return row([c.node, c.term, c.what, c.time].join(' '), moment(Date.parse(c.time)), name(c.node), c.what, c.term, cost, fate, c.reason);
}

function takeovers(c, changes) {
  if (c.own.alone || !changes) return null;
  const heading = title('Takeovers');
  const missing = peersOf(c.own).filter((p) => !p.witness && !c.said.has(p.nodeId)).map((p) => p.nodeId).sort();
  if (changes.fault) return section('takeovers', heading, paragraph('bad', changes.fault));
  if (!changes.value.length && !missing.length) return section('takeovers', heading, paragraph('', 'No node has changed its role yet.'));
  return section('takeovers', heading,
    table([['When', 'short'], ['Node'], ['What', 'short'], ['Term', 'short'], ['Cost'], ['Messages'], ['Why']], [...changes.value].reverse().map(takeover)),
    missing.length ? paragraph('quiet', 'The reports of ', names(missing), ' are missing.') : '');
}

// view is all that the page shows of an answer: cluster is what clusterOf makes of it, at when it came, operator who has logged in.
export function view({ cluster, at, failed, inflight, changes }, operator) {
  const { own } = cluster;
  return element('main', { id: 'view' },
    paragraph('quiet', 'Cluster ', name(own.cluster), ', seen by ', name(own.nodeId), ` at ${moment(at)}`),
    [top(cluster, at, operator), work(cluster, operator), waiting(failed, operator), underWay(inflight, at, operator), nodes(cluster, at), takeovers(cluster, changes)].filter((part) => part),
    paragraph('quiet', `Version ${own.version}, up ${duration(millis(own.uptimeNanos))}.`));
}


