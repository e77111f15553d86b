// The charts of rate, errors and latency, with takeovers and deployments marked.
import { drawing, element, heading, section, styled } from './elements.js';
import { link } from './route.js';
import { count, millis, moment, number, rate, stepTime } from './text.js';

const periods = [1, 3, 12]; // hours
const columns = 60;
const minute = 60000;

const series = [
  { title: 'Rate', tone: 'info', value: (c) => c.received / c.seconds, text: rate },
  { title: 'Errors', tone: 'bad', value: (c) => c.errors, text: number },
  { title: 'Mean latency', tone: 'plain', value: (c) => (c.finished ? c.totalNanos / c.finished : 0), text: stepTime },
];
const marks = ['takeover', 'deployment'];
const clock = (ms) => moment(ms).slice(-8, -3);

// columnsOf adds up the minutes. The last column is not complete yet.
function columnsOf(activity, hours) {
  const now = millis(activity.nowUnixNano);
  const width = hours * minute;
  const first = (Math.floor(now / width) - columns + 1) * width;
  const all = Array.from({ length: columns }, (_, i) => {
    const start = first + i * width;
    return { start, seconds: Math.max(10, Math.min(width, now - start) / 1000), received: 0, errors: 0, finished: 0, totalNanos: 0, takeover: [], deployment: [] };
  });
  for (const m of activity.minutes) {
    const start = Math.round(millis(m.startUnixNano));
    const column = all[Math.floor((start - first) / width)];
    if (!column) continue;
    for (const key of ['received', 'errors', 'finished', 'totalNanos']) column[key] += count(m.counts[key]);
    for (const mark of marks) if (m[mark]) column[mark].push(clock(start));
  }
  return all;
}

function chart({ title, tone, value, text }, all) {
  const top = Math.max(...all.map(value));
  const peak = top ? `peak ${text(top)}` : 'none';
  const column = (c, x) => {
    const height = value(c) > 0 ? Math.max(1.5, (88 * value(c)) / top) : 0;
    return drawing('g', null, drawing('title', null, [`${clock(c.start)}: ${text(value(c))}`, ...marks.filter((mark) => c[mark].length)].join(', ')),
      drawing('rect', { class: 'slot', x, width: 1, height: 100 }), drawing('rect', { x: x + 0.1, y: 100 - height, width: 0.8, height }),
      marks.map((mark, i) => c[mark].length > 0 && drawing('path', { class: mark, d: `M${x + 0.25 + i / 2} 0V100` })));
  };
  return element('figure', { class: `chart ${tone}` }, element('figcaption', null, element('strong', null, title), styled('quiet', peak)),
    drawing('svg', { viewBox: `0 0 ${columns} 100`, preserveAspectRatio: 'none', role: 'img', 'aria-label': `${title}: ${peak}` }, all.map(column)),
    element('div', { class: 'axis' }, styled('', clock(all[0].start)), styled('', clock(all[columns / 2].start)), styled('', 'now')));
}

// activitySection shows the period that the parameter hours of the view selects; by default the shortest that has all data.
export function activitySection(view, parameters, activity) {
  const age = activity.minutes.length ? millis(activity.nowUnixNano - activity.minutes[0].startUnixNano) / (60 * minute) : 0;
  const hours = periods.find((h) => h === Number(parameters.hours)) || periods.find((h) => h > age) || periods.at(-1);
  const all = columnsOf(activity, hours);
  const legend = (mark) => {
    const times = all.flatMap((c) => c[mark]);
    return times.length > 0 && styled(mark, `${mark} at ${times.length > 6 ? '… ' : ''}${times.slice(-6).join(', ')}`);
  };
  return section('activity', heading('Activity', periods.map((h) => (h === hours ? element('strong', null, `${h} h`) : link(view, { ...parameters, hours: h }, `${h} h`)))),
    element('div', { class: 'charts' }, series.map((s) => chart(s, all))), element('div', { class: 'legend' }, marks.map(legend)));
}
