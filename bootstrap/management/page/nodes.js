// The table of the nodes.
import { hearing, isThere, peersOf, roleOf, shownTerm } from './cluster.js';
import { action, badge, heading, name, names, paragraph, row, section, styled, table } from './elements.js';
import { count, duration, millis, moment } from './text.js';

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
  if (from.mirror && id === from.mirror.masterId) return 'source';
  const peer = from.mirror && from.mirror.peers.find((p) => p.nodeId === id);
  if (peer) return peer.inSync ? 'in sync' + behind(peer.lagEntries) : styled('warn', (peer.connected ? 'not in sync' : 'not connected') + behind(peer.lagEntries));
  const mirror = said.has(id) && said.get(id).mirror;
  if (!mirror || !mirror.state) return '';
  return mirror.state.inSync ? 'in sync' + behind(mirror.behindEntries) : styled('warn', 'not in sync' + behind(mirror.behindEntries));
}

function couldLead(node, why) {
  if (node.role === 'ROLE_MASTER') return '';
  if (node.witness) return 'no, it only votes';
  if (node.observer) return 'no, it only observes';
  return node.canLead ? 'yes' : styled('warn', 'no', why ? `: ${why}` : '');
}

function controls({ own, leader }) {
  return [leader && action('Hand over …', 'handover', { nodes: leader.election ? leader.election.order.join(' ') : '', term: shownTerm(leader) }),
    own.election.paused ? action('Resume …', 'resume', { term: shownTerm(leader) }) : action('Pause …', 'pause', { term: shownTerm(leader) })];
}

export function nodesSection({ cluster, at, operator }) {
  const { own, said, leader } = cluster;
  if (!own.election) return null;
  const heard = hearing(cluster);
  const next = leader && leader.election && leader.election.order[0];
  const line = (id, ago, peer) => {
    const s = said.get(id);
    const node = s ? { role: s.role, canLead: s.canLead, witness: s.election && s.election.witness, observer: s.election && s.election.observer } : peer;
    const label = [name(id), id === own.nodeId && styled('quiet', ' (this page)')];
    if (peer && (!isThere(own, peer) || (peer.replaced && !s))) {
      return row(id, label, badge('bad', peer.left ? 'stopped' : `unreachable, was ${roleOf(peer)}`), '', '', mirrorOf(cluster, id), '', ago, '');
    }
    return row(id, label, badge(roleOf(node) === 'master' ? 'info' : 'plain', roleOf(node)), s ? moment(at - millis(s.roleSinceNanos)) : '',
      [couldLead(node, s ? s.cannotLead : peer.obstacle), id === next && ', next in line'], mirrorOf(cluster, id), hears(heard, id), ago, s ? s.version : '');
  };
  const rows = [line(own.nodeId, '', null), ...peersOf(own).map((p) => line(p.nodeId, `${duration(millis(p.ageNanos))} ago`, p))];
  rows.sort((a, b) => (a.key < b.key ? -1 : 1));
  return section('nodes', heading('Nodes', operator && controls(cluster)),
    table([['Node', 'short'], ['Role', 'short'], ['Since', 'short'], ['Can take over'], ['Mirror', 'short'], ['Reaches'], ['Last heartbeat', 'short age'], ['Version', 'short']], rows),
    [...cluster.silent].map(([id, fault]) => paragraph('quiet', name(id), ' cannot be queried from here, so its row is incomplete: ', fault)));
}
