// The earlier steps of a part that was split off, such as one order of a file. The history has them in the timeline of the whole message.
import { get } from './api.js';

const ofSteps = (event) => event.contents.filter((c) => c.kind !== 'reply');

// onlyPart reduces the events to the contents of the part that the node has selected. It returns none unless that is exactly one: the node
// sends several if they share the value of a key, and the first ones if it has not kept the part.
function onlyPart(events) {
  const [own, ...others] = events.flatMap(ofSteps).find((c) => c.totalParts > 1)?.parts || [];
  if (!own || others.length > 0 || own.name === '0' || own.truncated) return [];
  const isOwn = (c) => c.parts.length === 1 && c.parts[0].name === own.name;
  const alone = (c) => ({ ...c, totalParts: 1, parts: [{ ...c.parts[0], number: 1 }] }); // as in a retry, whose input is compared with it
  return events.map((e) => ({ ...e, contents: ofSteps(e).filter(isOwn).map(alone) })).filter((e) => e.contents.length > 0);
}

// eventsBeforeSplit finds the part by the first of its business keys that identifies it.
export async function eventsBeforeSplit({ messageId, parentId, keys }) {
  for (const { values } of keys) {
    const whole = await get('history/show', { id: parentId, value: values[0], steps: 'true' }).catch(() => null); // it may have expired
    if (!whole?.events.some((e) => e.contents.length > 0)) break;
    const events = whole.message.item?.messageIds.includes(messageId) ? onlyPart(whole.events) : [];
    if (events.length > 0) return events;
  }
  return [];
}
