// The filter for one channel. The node filters the status and the messages; the map follows the status.
import { isAdministrator } from './account.js';
import { shownTerm } from './cluster.js';
import { action, element, field, heading, name, section, select } from './elements.js';
import { hiddenField } from './messages.js';
import { link } from './route.js';

// filteredViews are those that have the filter.
export const filteredViews = new Set(['', 'failed', 'inflight', 'history', 'incidents']);

// channelOf returns the channel that a route selects, or ''.
export const channelOf = ({ view, parameters }) => (filteredViews.has(view) && parameters.channel) || '';

export const allChannelsLink = (view) => link(view, null, 'Show all channels');

const workflowsOf = ({ own, leader }) => (leader || own).workflows;

// channelField offers the channels in a form, or keeps the selected one.
export function channelField({ cluster, channel }) {
  if (channel) return hiddenField('channel', channel);
  const ids = [...new Set(workflowsOf(cluster).map((w) => w.channel))].sort();
  return ids.length > 1 && field('Channel', select('channel', '', [['', 'all'], ...ids.map((id) => [id, id])]));
}

// channelHeading names the selected channel above a view.
export const channelHeading = ({ channel }, view, buttons) => Boolean(channel) && section('channel', heading(['Channel ', name(channel)], buttons, allChannelsLink(view)));

// channelSection names the selected channel above the overview.
export function channelSection(context) {
  const { cluster, channel } = context;
  const shown = { channel, term: shownTerm(cluster.leader) };
  const buttons = isAdministrator() && cluster.leader && [action('Stop all …', 'stop-channel', shown), action('Start all …', 'start-channel', shown)];
  return channelHeading(context, '', buttons);
}

// channelFilter is the filter of the overview.
export function channelFilter(context) {
  const choice = !context.channel && channelField(context);
  return choice && element('form', { class: 'filters', 'data-route': '', 'data-key': 'channels' }, choice, element('button', null, 'Filter'));
}
