// The retry of all failed messages that pass the filters.
import { get, post } from './api.js';
import { bulkPlan, willRetry } from './bulkplan.js';
import { buttons, closeButton, isDone, isShown, mainButton, onSubmit, openDialog, report } from './dialog.js';
import { element, facts, paragraph, warnings } from './elements.js';
import { number, plural, short, unquoted } from './text.js';

const idsPerBatch = 1000;
const title = 'Retry messages';

// collect returns the messages with their previews, the oldest first, and the master's warnings. It gives up when progress is not shown.
async function collect(filters, progress) {
  let messages = [];
  for (let page = ''; ;) {
    const list = await get('failed/list', { ...filters, words: true, previews: true, page, limit: idsPerBatch });
    if (!list.master) throw new Error(list.faults.join('; ') || 'No master is working at the moment.');
    messages = list.messages.map(({ messageId, workflow, retry }) => ({ messageId, workflow, retry })).concat(messages);
    progress.textContent = `Planning: ${number(messages.length)} of ${number(list.matched)} …`;
    page = list.nextPage;
    if (!page || !isShown(progress)) return { messages, notes: list.faults };
  }
}

// batchOf names the plan that was shown for each message, so that the master leaves out one whose plan has changed.
const batchOf = (messages) => ({
  messageIds: messages.map((m) => m.messageId), previews: Object.fromEntries(messages.filter((m) => m.retry).map((m) => [m.messageId, m.retry.digest])),
});

// run sends batches until all messages have a result, or the dialog is closed.
async function run(messages) {
  const bar = element('progress', { max: messages.length, value: 0, 'aria-label': 'Progress' });
  const counter = element('p', { role: 'status' }, `0 of ${number(messages.length)}`);
  const form = openDialog(title, bar, counter, paragraph('quiet', 'Closing this dialog stops after the current batch.'), buttons(closeButton('Stop')));
  const outcomes = new Map();
  let finished = 0;
  let lastError = '';
  let lastWarning = '';
  try {
    while (finished < messages.length && isShown(form)) {
      const { results } = await post('failed/retry-batch', batchOf(messages.slice(finished, finished + idsPerBatch)));
      for (const r of results) {
        const outcome = isDone(r.outcome) ? 'done' : r.outcome || 'refused';
        outcomes.set(outcome, (outcomes.get(outcome) || 0) + 1);
        if (isDone(r.outcome)) lastWarning = r.error || lastWarning;
        else lastError = r.error || lastError;
      }
      finished += results.length;
      bar.value = finished;
      counter.textContent = `${number(finished)} of ${number(messages.length)}`;
    }
  } catch (error) {
    lastError = error.message;
  }
  if (!isShown(form)) return;
  const done = outcomes.get('done') || 0;
  outcomes.delete('done');
  report(title, paragraph(done === messages.length ? 'good' : 'bad', `${number(done)} of ${plural(messages.length, 'message')} done`),
    facts([...[...outcomes].map(([outcome, n]) => [outcome, number(n)]), finished < messages.length && ['no result', number(messages.length - finished)],
      lastError && ['last error', short(unquoted(lastError), 400)],
      lastWarning && ['last warning', short(lastWarning.replace(/^warning: /, ''), 400)]]));
}

// retryMatching fixes the messages and their plans before it asks, so that it does exactly what the operator confirms.
export async function retryMatching({ channel, workflow, cause, match }, refresh) {
  const progress = paragraph('quiet', 'Planning …');
  report(title, progress);
  try {
    const { messages, notes } = await collect({ channel, workflow, cause, match }, progress);
    if (!isShown(progress)) return;
    const retried = messages.filter(willRetry);
    if (!retried.length) {
      report(title, paragraph('', messages.length ? 'None of these messages can be retried now.' : 'No message passes the filters any more.'), bulkPlan(messages));
      return;
    }
    const form = openDialog(`Retry ${plural(retried.length, 'message')}?`, paragraph('', 'They are sent through their workflows again, the oldest first.'), warnings(notes),
      bulkPlan(messages), buttons(closeButton('Cancel'), mainButton('Retry')));
    form.parentElement.scrollTop = 0; // the focus is on a button at the end
    onSubmit(form, () => run(retried).then(refresh));
  } catch (error) {
    if (isShown(progress)) report(title, paragraph('bad', error.message));
  }
}
