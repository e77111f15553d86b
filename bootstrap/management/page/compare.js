// The differences between two lists of texts, by the algorithm of Myers.

const maxEdits = 1500; // bounds time and memory

// commonPairs returns the indexes [i, j] of a longest common subsequence, or none if that needs more than maxEdits.
function commonPairs(a, b) {
  const rounds = []; // rounds[d][k + d] is how far d edits lead into a, on the diagonal k = i - j
  const reach = (d, k) => rounds[d][k + d];
  const previous = (d, k) => (k === -d || (k !== d && reach(d - 1, k - 1) < reach(d - 1, k + 1)) ? k + 1 : k - 1);
  const start = (d, k) => (d === 0 ? 0 : reach(d - 1, previous(d, k)) + Number(previous(d, k) < k));
  const trace = () => {
    const pairs = [];
    for (let d = rounds.length - 1, k = a.length - b.length; d >= 0; k = previous(d, k), d--) {
      for (let i = reach(d, k) - 1; i >= start(d, k); i--) pairs.push([i, i - k]);
    }
    return pairs.reverse();
  };
  for (let d = 0; d <= maxEdits; d++) {
    rounds.push(new Int32Array(2 * d + 1));
    for (let k = -d; k <= d; k += 2) {
      let i = start(d, k);
      while (i < a.length && a[i] === b[i - k]) i++;
      rounds[d][k + d] = i;
      if (i === a.length && i - k === b.length) return trace();
    }
  }
  return [];
}

// compare returns runs that cover both lists. Each has before and after, which are pieces of them, and same. keyOf makes a text of an item.
export function compare(before, after, keyOf = (item) => item) {
  const runs = [];
  let [i, j] = [0, 0];
  const differUpTo = (x, y) => {
    if (x > i || y > j) runs.push({ same: false, before: before.slice(i, x), after: after.slice(j, y) });
  };
  for (const [x, y] of commonPairs(before.map(keyOf), after.map(keyOf))) {
    differUpTo(x, y);
    if (!runs.at(-1)?.same) runs.push({ same: true, before: [], after: [] });
    runs.at(-1).before.push(before[x]);
    runs.at(-1).after.push(after[y]);
    [i, j] = [x + 1, y + 1];
  }
  differUpTo(before.length, after.length);
  return runs;
}
