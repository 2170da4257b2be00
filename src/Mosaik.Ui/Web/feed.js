// Receives the cluster's status as server-sent events: first a whole document, and then merge patches (RFC 7396).

const SAMPLE_INTERVAL_MS = 5000, MAX_SAMPLES = 120, SILENCE_LIMIT_MS = 5000;
const feed = { source: null, document: {}, series: new Map(), sampledAt: 0, openedAt: 0, receivedAt: 0, isLost: false, isSettled: false };

/** The latest status, or null before the first event. */
let cluster = null;

const getSeries = key => feed.series.get(key) ?? [];
const isNodeUp = node => node.state === 'up' || node.state === 'mute';

function startFeed(url) {
  const markLost = () => {
    feed.isLost = true;
    render();
  };
  const connect = () => {
    feed.source?.close();
    feed.receivedAt = Date.now();
    feed.source = Object.assign(new EventSource(url), { onmessage: receiveEvent, onerror: markLost });
  };
  connect();

  // Browsers reconnect by themselves only after some kinds of failure, and never after silence.
  setInterval(() => {
    if (Date.now() - feed.receivedAt <= SILENCE_LIMIT_MS) return;
    markLost();
    connect();
  }, 1000);
}

function receiveEvent(event) {
  feed.receivedAt = Date.now();
  if (event.data === '{}' && !feed.isLost) return;
  const { history, ...patch } = JSON.parse(event.data);
  if (history) Object.assign(feed, { document: {}, series: new Map(Object.entries(history)), sampledAt: patch.at, openedAt: patch.at });
  cluster = resolveReferences(applyMergePatch(feed.document, patch));
  feed.isLost = false;
  feed.isSettled ||= cluster.settled || cluster.at - feed.openedAt > 2 * SAMPLE_INTERVAL_MS;
  appendSamples();
  render();
}

function applyMergePatch(target, patch) {
  for (const [name, value] of Object.entries(patch)) {
    if (value === null) delete target[name];
    else target[name] = typeof value === 'object' && !Array.isArray(value) ? applyMergePatch(target[name] ?? {}, value) : value;
  }
  return target;
}

/** Converts the document's keyed objects to arrays, and replaces node numbers with the nodes. */
function resolveReferences(status) {
  const toRows = items => Object.entries(items).map(([key, item]) => ({ ...item, key }));
  const nodes = Object.fromEntries(toRows(status.nodes).map(node => [node.key, node]));
  const toParticipants = items => toRows(items).map(item => ({ ...item, node: nodes[item.key] }));
  const toSchemaRows = group => toRows(group.schema ?? {})
    .sort((a, b) => compareNames(a.table, b.table) || compareNames(a.index ?? '', b.index ?? ''))
    .map(item => ({
      ...item, id: item.key, key: `${group.key}/${item.key}`, name: item.index ?? `${group.name}/${item.table}`, class: item.index ? 'grandchild' : 'child',
      members: toParticipants(group.members), declaredBy: item.declaredBy.map(key => nodes[key]),
    }));
  for (const node of Object.values(nodes)) {
    node.series = 'n' + node.id.slice(0, 10);
    node.paths = Object.entries(status.paths[node.key] ?? {}).map(([to, path]) => typeof path === 'string'
      ? { to: nodes[to], failure: path }
      : { to: nodes[to], isRelayed: Array.isArray(path), rtt: Number(path) });
  }
  return {
    ...status,
    nodes: Object.values(nodes),
    problems: toRows(status.problems),
    groups: toRows(status.groups).map(group => ({ ...group, leader: nodes[group.leader], members: toParticipants(group.members), children: toSchemaRows(group) })),
    domains: toRows(status.domains ?? {}).map(row => ({ ...row, voters: row.voters.map(key => nodes[key]) })),
    streams: toRows(status.streams).map(stream => ({ ...stream, producers: stream.producers.map(key => nodes[key]), consumers: toParticipants(stream.consumers),
      shared: toRows(stream.shared ?? {}) })),
    functions: toRows(status.functions ?? {}).map(row => ({
      ...row, handlers: toParticipants(row.handlers), callers: toParticipants(row.callers), avoided: sum(Object.values(row.handlers), handler => !!handler.avoided),
      slow: sum(Object.values(row.handlers), handler => !!handler.isSlow && !handler.avoided),
      trouble: Object.values(status.problems).find(problem => problem.what?.startsWith(`The function '${row.name}' `))?.level,
    })),
    jobs: toRows(status.jobs),
    events: toRows(status.events).reverse().sort((a, b) => b.at - a.at),
  };
}

/** Returns the current value of each series. The keys and calculations must match those of TimeSeriesHistory on the server. */
function getCurrentValues() {
  const select = (rows, ...fields) => rows.flatMap(row => fields.map(field => [field + row.key, row[field]]));
  return new Map([
    ['up', cluster.nodes.filter(isNodeUp).length],
    ['writes', sum(cluster.groups, group => group.writes)],
    ['items', sum(cluster.streams, stream => stream.rate)],
    ['slow', findLargest(cluster.groups.filter(group => group.writes > 0), group => group.writeMs)?.writeMs],
    ...['enqueued', 'completed', 'failed', 'waiting'].map(field => [field, sum(cluster.jobs, group => group[field])]),
    ...cluster.nodes.map(node => [node.series, node.cpu]),
    ...cluster.groups.map(group => ['g' + group.key, group.writes]),
    ...cluster.streams.map(stream => ['s' + stream.key, stream.rate]),
    ...select(cluster.functions, 'calls', 'failures', 'p50', 'p99'),
    ...select(withChildren(cluster.groups), 'commits', 'conflicts'),
  ]);
}

function appendSamples() {
  const due = Math.floor((cluster.at - feed.sampledAt) / SAMPLE_INTERVAL_MS);
  if (due < 1 || !cluster.settled) return;
  feed.sampledAt += due * SAMPLE_INTERVAL_MS;
  feed.series = new Map([...getCurrentValues()].map(([key, value]) => [key, extendSeries(getSeries(key), value, due)]));
}

/** Appends a value after the given number of intervals. More than two intervals without a sample leave a gap in the chart. */
function extendSeries(values, value = null, intervals = 1) {
  return [...values, ...Array(Math.min(MAX_SAMPLES, intervals - 1)).fill(intervals > 2 ? null : value), value].slice(-MAX_SAMPLES);
}
