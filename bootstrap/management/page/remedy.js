// The remedies of health name commands. Where the console can do the same, it shows a link or a button in their place.
import { isAdministrator } from './account.js';
import { isThere, peersOf, shownTerm } from './cluster.js';
import { action, element } from './elements.js';
import { link } from './route.js';

// controlFor returns nothing if only the command will do.
function controlFor(command, workflow, { own, leader }) {
  const [, started] = /^workflow start (.+)$/.exec(command) || [];
  if (started) return isAdministrator() && action('Start …', 'start', { id: started, term: shownTerm(leader) });
  const standbys = () => peersOf(leader || own).filter((p) => p.canLead && isThere(leader || own, p)).map((p) => p.nodeId).join(' ');
  switch (command) {
    case 'failed list': return link('failed', { workflow }, 'The list of failed messages');
    case 'inflight list': return link('inflight', { workflow }, 'The list of messages in flight');
    case 'inflight fail ID': return link('inflight', { workflow }, 'Move to failed');
    case 'inflight drop ID': return link('inflight', { workflow }, 'Drop');
    case 'status': return workflow && link('workflow', { id: workflow }, 'The view of the workflow');
    case 'resume': return isAdministrator() && action('Resume …', 'resume', { term: shownTerm(leader) });
    case 'handover': return isAdministrator() && action('Hand over …', 'handover', { nodes: standbys(), term: shownTerm(leader) });
    case 'program start': return isAdministrator() && action('Start …', 'program', { action: 'start', label: 'Start', term: shownTerm(leader) });
    default: return null;
  }
}

// remedyOf shows the remedy that some reasons share. A superseded node has messages that the console does not list, so its commands stay.
export function remedyOf(reasons, cluster) {
  const [{ remedy, workflow, code }] = reasons;
  const common = reasons.every((r) => r.workflow === workflow) ? workflow : '';
  const command = (text) => (code !== 'superseded' && controlFor(text.replace(/^\S+ /, ''), common, cluster)) || element('code', null, text);
  return element('div', { class: 'quiet remedy' }, remedy.split('`').map((part, i) => (i % 2 ? command(part) : part)));
}
