// The release that each node runs, and its compatibility levels.
import { heading, name, row, section, styled, table } from './elements.js';
import { momentOf } from './text.js';

export function releaseSection({ cluster: { said, leader } }) {
  const line = ([id, { release }]) => {
    const differs = leader && leader.release && leader.release.digest !== release.digest;
    return row(id, name(id), [name(release.digest.slice(0, 12)), differs && styled('warn', " differs from the master's")],
      momentOf(release.sinceUnixNano), release.by ? `${release.origin} by ${release.by}` : release.origin);
  };
  const rows = [...said].filter(([, status]) => status.release).map(line).sort((a, b) => (a.key < b.key ? -1 : 1));
  return rows.length > 0 && section('release', heading('Release'), table([['Node', 'short'], ['Digest', 'short'], ['Since', 'short'], ['Origin']], rows));
}

export function levelSection({ cluster: { said } }) {
  const line = ([id, status]) => row(id, name(id), status.clusterCompatibility || '–', status.compatibility || '–');
  const rows = [...said].filter(([, status]) => status.clusterCompatibility || status.compatibility).map(line).sort((a, b) => (a.key < b.key ? -1 : 1));
  return rows.length > 0 && section('level', heading('Compatibility level'), table([['Node', 'short'], ['Cluster', 'short'], ['Adapter file']], rows));
}
