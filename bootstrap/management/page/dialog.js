// The one dialog of the page.
import { action, button, element, paragraph } from './elements.js';
import { duration, messageID, unquoted } from './text.js';

const dialog = document.getElementById('dialog');

export const closeDialog = () => dialog.close();
export const closeButton = (label) => action(label, 'close');
export const mainButton = (label, style) => button(label, { type: 'submit', class: `main ${style || ''}` });
export const buttons = (...content) => element('div', { class: 'buttons' }, content);

// isShown reports whether a part of a dialog is still visible. The result of a slow request must not replace a later dialog.
export const isShown = (part) => dialog.open && part.isConnected;

// openDialog replaces what the dialog shows, and returns its form.
export function openDialog(title, ...content) {
  const form = element('form', { method: 'dialog' }, element('h2', { id: 'question' }, title), ...content);
  dialog.replaceChildren(form);
  if (!dialog.open) dialog.showModal();
  const first = form.querySelector('input, textarea, select') || form.querySelector('[data-do=close]');
  if (first) first.focus();
  return form;
}

export const report = (title, ...content) => openDialog(title, ...content, buttons(closeButton('Close')));

export function onSubmit(form, handle) {
  form.addEventListener('submit', (event) => {
    event.preventDefault();
    handle(event);
  });
}

// perform shows that a request is running, and then what describe makes of its result.
export async function perform(title, request, describe) {
  const began = Date.now();
  const progress = paragraph('quiet', 'Running …');
  report(title, progress, paragraph('quiet', 'It continues when this dialog is closed.'));
  const clock = setInterval(() => { progress.textContent = `Running for ${duration(Date.now() - began)} …`; }, 1000);
  const result = await request.then(describe).catch((error) => paragraph('bad', error.message));
  clearInterval(clock);
  if (isShown(progress)) report(title, result);
}

// confirm asks before a change. order has title, detail, fields, label, destructive, run and said.
export function confirm(order, refresh) {
  const form = openDialog(order.title, order.detail, order.fields, buttons(closeButton('Cancel'), mainButton(order.label, order.destructive && 'destructive')));
  onSubmit(form, () => perform(order.title, order.run(Object.fromEntries(new FormData(form))), order.said).then(refresh));
}

export const messageLine = (id) => paragraph('', element('code', null, messageID(id)));
export const isDone = (outcome) => outcome === 'done' || outcome === 'done before';
export const outcomeLine = (r) => paragraph(isDone(r.outcome) && !r.error ? 'good' : isDone(r.outcome) || r.outcome === 'under way' ? 'warn' : 'bad', r.outcome, r.error && `: ${unquoted(r.error)}`);
