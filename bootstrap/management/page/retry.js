// The confirmation of a retry, which shows what happens to each write.
import { get, post } from './api.js';
import { messageLine, outcomeLine } from './dialog.js';
import { badge, element, field, name, paragraph, row, table } from './elements.js';
import { retryWarnings } from './order.js';

const effects = { stays: 'stays', repeated: 'repeated under its key', new: 'new' };

function labelOf({ fromStart, rest, resend }) {
  if (fromStart) return resend ? 'From the start, under new keys' : 'From the start, with new lookups';
  if (resend) return 'Resend: write again under new keys, as for an upsert';
  return rest ? 'Rest: send the edit only to the other receivers, as for an insert' : 'Continue';
}

const effectOf = (plan) => JSON.stringify([plan.step, plan.writes]);

// offered returns the plans that would be accepted, without those that have the effect of an earlier one.
const offered = (plans) => plans.filter((plan) => !plan.refusal).filter((plan, i, all) => all.findIndex((p) => effectOf(p) === effectOf(plan)) === i);

export const planView = (plan) => element('div', null,
  paragraph('', plan.step ? ['It begins after the service ', name(plan.step), '.'] : 'It begins at the start.'),
  plan.writes.length > 0 && table([['Write'], ['Effect'], ['Why']], plan.writes.map((w, i) => row(String(i), name(w.step), badge('', effects[w.effect]), w.reason))));

// chooser shows the selected plan. Nothing is selected at first if a plain retry would be refused.
function chooser(all) {
  const plans = offered(all);
  const { refusal, needsChoice } = all[0];
  const view = element('div', { role: 'status' }, !refusal && planView(plans[0]));
  const options = plans.map((plan) => element('option', { value: JSON.stringify(plan.choice) }, labelOf(plan.choice)));
  const select = element('select', { name: 'choice', required: '' }, Boolean(refusal) && element('option', { value: '' }, 'Choose …'), options);
  select.addEventListener('change', () => view.replaceChildren(...plans.filter((_, i) => options[i].selected).map(planView)));
  return element('div', null,
    Boolean(refusal) && paragraph('notice warn', needsChoice ? 'A receiver may have accepted this message before it was edited.' : refusal),
    plans.length > (refusal ? 0 : 1) && field('How', select), view);
}

// retryOrder returns the argument of confirm for the retry of a message.
export function retryOrder({ id }) {
  const fields = element('div');
  get('failed/show', { id }).then(({ plans }) => plans.length > 0 && fields.append(chooser(plans)),
    (error) => fields.append(paragraph('warn', `The effect cannot be shown: ${error.message}`)));
  return {
    title: 'Send this message through its workflow again?', detail: [messageLine(id), retryWarnings(id)], fields, label: 'Retry',
    run: ({ outdated, choice }) => post('failed/retry', { messageId: id, outdated: Boolean(outdated), choice: choice && JSON.parse(choice) }), said: outcomeLine,
  };
}

// needsDecision reports whether the retry of an edited message would be refused, or concerns a receiver that may have the message.
export const needsDecision = (id) => get('failed/show', { id }).then(
  ({ plans, unconfirmed }) => Boolean(unconfirmed || plans[0]?.refusal || plans[0]?.writes.some((w) => w.effect !== 'new')) || offered(plans.slice(0, 2)).length > 1,
  () => true);
