// What the buttons do. Every change is confirmed first.
import { logIn, logOut } from './account.js';
import { forgetLost, post } from './api.js';
import { retryMatching } from './bulk.js';
import { editMessage, showMessage } from './content.js';
import { sendCopy } from './copy.js';
import { closeDialog, confirm, messageLine as message } from './dialog.js';
import { element, name, paragraph } from './elements.js';
import { dropMessage, releaseMessage, retryMessage } from './retry.js';
import { duration, millis } from './text.js';

// orders has the changes that need a confirmation. Each is made from the data of its button.
const orders = {
  handover: ({ nodes, term }) => ({
    title: 'Hand over to another node?',
    detail: paragraph('', 'The work in progress is finished first.'),
    fields: element('label', null, 'Next master ', element('select', { name: 'to' }, element('option', { value: '' }, 'the best one'),
      nodes.split(' ').filter((id) => id).map((id) => element('option', { value: id }, id)))),
    label: 'Hand over',
    run: ({ to }) => post('handover', { to, term: termOf(term) }),
    said: (r) => [paragraph('good', name(r.to), ` leads, ${duration(millis(r.takeoverNanos))} after the resignation.`),
      r.unfinished.length > 0 && paragraph('warn', `${r.unfinished.length} messages were not finished: ${r.fate}`)],
  }),
  pause: ({ term }) => ({
    title: 'Pause the cluster?', detail: paragraph('', 'No node is promoted during a pause, even if the master fails. The current master continues.'), label: 'Pause',
    run: () => post('pause', { term: termOf(term) }), said: confirmed,
  }),
  resume: ({ term }) => ({
    title: 'End the pause?', detail: paragraph('', 'Any node that can lead may be promoted then.'), label: 'Resume',
    run: () => post('resume', { term: termOf(term) }), said: confirmed,
  }),
  stop: ({ id, term }) => ({
    title: 'Stop this workflow?', detail: [paragraph('', name(id)), paragraph('', 'It stays stopped until it is started, whichever node leads by then.')], label: 'Stop',
    run: () => post('workflow/stop', { id, term: termOf(term) }), said: states,
  }),
  start: ({ id, term }) => ({
    title: 'Start this workflow?', detail: paragraph('', name(id)), label: 'Start', run: () => post('workflow/start', { id, term: termOf(term) }), said: states,
  }),
  'stop-channel': ({ channel, term }) => ({ ...orders.stop({ id: `${channel}/`, term }), title: 'Stop all workflows of this channel?' }),
  'start-channel': ({ channel, term }) => ({ ...orders.start({ id: `${channel}/`, term }), title: 'Start all workflows of this channel?' }),
  program: ({ action, label, term }) => ({
    title: `${label} the program?`, detail: paragraph('', 'The master keeps its role. After a takeover, the next master runs the program as usual.'), label,
    run: () => post('program', { action, term: termOf(term) }), said: (r) => paragraph('', 'The program on ', name(r.nodeId), ` is ${r.program.state}.`),
  }),
  'close-group': ({ id }) => ({
    title: 'Close the group of this member?', detail: [message(id), paragraph('', 'The group is delivered now, with the members that it has.')], label: 'Close group',
    run: () => post('inflight/release', { messageId: id }), said: () => paragraph('good', 'The group is closed.'),
  }),
  fail: ({ id, version }) => ({
    title: 'Move this message to the failed messages?', detail: message(id), label: 'Move',
    run: () => post('inflight/fail', { messageId: id, version }), said: () => paragraph('good', 'Moved. You can correct and retry it. Other messages continue, except those with the same value of order-by.'),
  }),
  abort: ({ id, version }) => ({
    title: 'Discard this message permanently?', detail: message(id),
    fields: element('label', null, element('input', { type: 'checkbox', name: 'force' }), ' Force: also if it is being worked on; a receiver may still get it'), label: 'Drop', destructive: true,
    run: ({ force }) => post('inflight/drop', { messageId: id, version, force: Boolean(force), waitNanos: '10000000000', reason: 'dropped on the page' }),
    said: (r) => (r.dropped ? paragraph('good', r.possibleDuplicate ? 'dropped; a receiver may have it' : 'dropped') : paragraph('warn', 'Its worker has not released it yet; it is dropped when it does.')),
  }),
};

// termOf is the term of the master that a button was drawn for.
const termOf = (text) => (text ? JSON.parse(text) : null);

const states = (r) => [r.workflows.map((w) => paragraph('', name(`${w.channel}/${w.id}`), `: ${w.state}`)), r.warnings.map((warning) => paragraph('warn', warning))];

function confirmed(r) {
  return [paragraph('good', r.paused ? 'The cluster is paused.' : 'The cluster is not paused.'),
    r.unconfirmed.map((node) => paragraph('bad', name(node.nodeId), ' has not confirmed it.'))];
}

// ofFailed has the changes that load their message before they ask.
const ofFailed = { retry: retryMessage, release: releaseMessage, drop: dropMessage };

// followButtons handles every button with data-do. refresh is called after each.
export function followButtons(refresh) {
  const others = { login: logIn, logout: logOut, look: showMessage, edit: editMessage, resend: sendCopy, 'retry-all': retryMatching, close: closeDialog };
  document.addEventListener('click', (event) => {
    if (event.target.closest('dialog a:not([download])')) closeDialog();
    const pressed = event.target.closest('button[data-do]');
    if (!pressed) return;
    const { do: what, ...data } = pressed.dataset;
    forgetLost();
    if (others[what]) others[what](data, refresh);
    else if (ofFailed[what]) ofFailed[what](data, refresh);
    else confirm(orders[what](data), refresh);
  });
}
