// The agent itself, to be replaced by one's own. It does what the one in Go beside it does: it names slow steps, holds the
// adapter's start back while a file is there, and stamps messages with the node that has taken them up.
//
// serve.js calls these methods with the messages of proto/understudy/profiler/v1/agent.proto, in camel case. They may
// return promises. Only premain is needed.
import { readFileSync } from 'node:fs';

import { Veto } from './veto.js';

const kinds = { steps: ['KIND_SERVICE', 'KIND_PRODUCER'], hold: 'KIND_ADAPTER', stamp: 'KIND_WORKFLOW' };

export class Agent {
  #log;
  #node = '';
  #options = {};
  #seen = 0;
  #slow = 0;

  // premain reads the options and says what the agent wants to see. Its error keeps the node from starting.
  premain(request, log) {
    this.#log = log;
    this.#node = request.nodeId;
    this.#options = parseOptions(request.options);
    const { slow, hold, stamp, wait, late } = this.#options;
    const interests = [];
    if (hold) interests.push({ kind: kinds.hold, lifecycle: true, required: true });
    if (slow) interests.push(...kinds.steps.map((kind) => ({ kind, steps: true })));
    if (stamp) interests.push({ kind: kinds.stamp, messages: { timeoutNanos: wait * 1e6, late } });
    return { name: 'example-node', version: '1.0.0', interests };
  }

  // before vetoes the start while the file is there; its first line is the reason.
  before({ transition }) {
    if (transition !== 'TRANSITION_START') return;
    let text;
    try {
      text = readFileSync(this.#options.hold, 'utf8');
    } catch (error) {
      if (error.code === 'ENOENT') return;
      throw new Veto(`it is not known whether the start is held back: ${error.message}`);
    }
    const reason = text.trim().split('\n')[0] || 'no reason is given';
    throw new Veto(`${reason} (remove ${this.#options.hold} to go on)`);
  }

  // after is told how a change ended; failure is empty if it went well.
  after({ path, transition }, failure) {
    if (failure) this.#log.warn('a change failed', { component: path, change: transition, error: failure });
  }

  // steps names the slowest step of a batch, if it was too slow. No message waits for it.
  steps(events) {
    this.#seen += events.length;
    const limit = this.#options.slow * 1e6;
    const slow = events.filter((event) => Number(event.durationNanos) > limit);
    if (!limit || slow.length === 0) return;
    this.#slow += slow.length;
    const worst = slow.reduce((a, b) => (Number(b.durationNanos) > Number(a.durationNanos) ? b : a));
    this.#log.warn('slow steps', {
      count: slow.length, of: events.length, worst: worst.stepInstanceId, workflow: worst.workflowId,
      'message-id': worst.messageId, took: `${Number(worst.durationNanos) / 1e6}ms`,
    });
  }

  // message stamps a message that has no stamp yet. A Veto makes its step fail; any other error is a fault of ours, and
  // the policy of the interest says what becomes of the message.
  message({ metadata }) {
    const { stamp } = this.#options;
    return stamp in metadata ? {} : { set: { [stamp]: this.#node } };
  }

  // shutdown is the last call. It also comes without a premain before it.
  shutdown() {
    this.#log?.info('steps seen', { count: this.#seen, slow: this.#slow });
  }
}

// parseOptions reads what stands behind -agent:example-node=, and reports all that is wrong at once.
function parseOptions(text) {
  const options = { slow: 0, hold: '', stamp: '', wait: 1000, late: 'LATE_POLICY_FAIL' };
  const faults = [];
  for (const word of text.split(',').filter(Boolean)) {
    const [key, value = ''] = split(word, '=');
    if (key === 'slow' || key === 'wait') {
      const milliseconds = /^(\d+)ms$/.exec(value)?.[1];
      if (milliseconds > 0) options[key] = Number(milliseconds);
      else faults.push(`${word}: want a time such as 250ms`);
    } else if (key === 'late') {
      if (value === 'skip' || value === 'fail') options.late = `LATE_POLICY_${value.toUpperCase()}`;
      else faults.push(`${word}: want skip or fail`);
    } else if (key === 'hold' || key === 'stamp') {
      options[key] = value;
    } else {
      faults.push(`${word}: there are: slow, hold, stamp, wait, late`);
    }
  }
  if (faults.length > 0) throw new Error(`-agent:example-node=${text}: ${faults.join('; ')}`);
  return options;
}

function split(word, at) {
  const i = word.indexOf(at);
  return i < 0 ? [word] : [word.slice(0, i), word.slice(i + 1)];
}
