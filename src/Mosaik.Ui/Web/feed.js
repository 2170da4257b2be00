// Receives the cluster's status (StatusJson on the server) as server-sent events: first a whole document, and then merge patches (RFC 7396).

const SAMPLE_INTERVAL_MS = 5000, MAX_SAMPLES = 120, SILENCE_LIMIT_MS = 5000;
const TIME_FIELDS = new Set(['at', 'since', 'unresponsiveSince', 'latestStart', 'quietSince', 'errorAt']);
const feed = { source: null, document: {}, series: new Map(), sampledAt: 0, openedAt: 0, receivedAt: 0, isLost: false, isSettled: false };

/** The latest status, or null before the first event. */
let cluster = null;

const getSeries = key => feed.series.get(key) ?? [];
const isNodeUp = node => node.reachability === 'up' || node.reachability === 'upWithoutStatus';
const isUnresponsive = node => node.reachability === 'unresponsive';

function startFeed(url) {
  const markLost = () => {
    feed.isLost = true;
    render();
  };
  const connect = () => {
    feed.source?.close();
    feed.receivedAt = Date.now();
    feed.source = Object.assign(new EventSource(url), { onerror: markLost });
    feed.source.addEventListener('status', receiveEvent);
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
  const { history, ...patch } = JSON.parse(event.data, (name, value) => TIME_FIELDS.has(name) && typeof value === 'string' ? Date.parse(value) : value);
  if (history) Object.assign(feed, { document: {}, series: new Map(Object.entries(history)), sampledAt: patch.at, openedAt: patch.at });
  cluster = resolveReferences(applyMergePatch(feed.document, patch));
  feed.isLost = false;
  feed.isSettled ||= cluster.isSettled || cluster.at - feed.openedAt > 2 * SAMPLE_INTERVAL_MS;
  appendSamples();
  render();
}

function applyMergePatch(target, patch) {
  for (const [name, value] of Object.entries(patch)) {
    if (value === null) delete target[name];
    else target[name] = typeof value === 'object' && !Array.isArray(value) ? applyMergePatch(Array.isArray(target[name]) ? {} : target[name] ?? {}, value) : value;
  }
  return target;
}

/** Converts the document's keyed objects to rows, and replaces the keys of nodes with the nodes. */
function resolveReferences(status) {
  const toRows = (items = {}) => Object.values(items).map(item =>
    ({ ...item, ...item.recent, name: item.label ?? item.name, level: { degraded: 1, unhealthy: 2 }[item.health] ?? 0 }));
  const nodes = Object.fromEntries(toRows(status.nodes).map(node => [node.key, node])), toNodes = keys => keys.map(key => nodes[key]);
  const toParticipants = items => toRows(items).map(item => ({ ...item, node: nodes[item.key] })).filter(item => item.node);
  const toSchemaRows = group => toRows(group.schema)
    .sort((a, b) => compareNames(a.table, b.table) || compareNames(a.index ?? '', b.index ?? ''))
    .map(item => ({
      ...item, name: item.index ?? `${group.name}/${item.table}`, class: item.index ? 'grandchild' : 'child',
      members: toParticipants(group.members), declaredBy: toNodes(item.declaredBy),
    }));
  for (const node of Object.values(nodes)) {
    node.tagLabels.sort();
    node.series = 'n' + node.id.slice(0, 10);
    node.paths = Object.values(node.paths).map(path => ({ ...path, to: nodes[path.key] }));
    node.quotas = { memory: status.quotas[`${node.key}/memory`], disk: status.quotas[`${node.key}/disk`] };
  }
  return {
    ...status,
    network: status.key,
    nodes: Object.values(nodes),
    problems: [...toRows(status.problems), ...toRows(status.notices)],
    groups: [...toRows(status.groups), ...toRows(status.collections)].map(group => ({
      ...group, leader: Object.values(nodes).find(node => node.id === group.leader), members: toParticipants(group.members), children: toSchemaRows(group),
    })),
    domains: toRows(status.domains).map(row => ({ ...row, voters: toNodes(row.voters) })),
    streams: toRows(status.streams).map(stream => ({
      ...stream, producers: toNodes(stream.producerKeys), consumers: toParticipants(stream.readers),
      shared: toRows(stream.sharedSubscriptions).map(row => ({ ...row, stream: stream.name })),
    })),
    functions: toRows(status.functions).map(row => ({ ...row, handlers: toParticipants(row.handlerNodes), callers: toParticipants(row.callerNodes) })),
    jobs: toRows(status.jobs),
    events: toRows(status.events).reverse().sort((a, b) => b.at - a.at),
  };
}

/** Returns the current value of each series. The keys and calculations must match those of TimeSeriesHistory on the server. */
function getCurrentValues() {
  const select = (rows, ...fields) => rows.flatMap(row => fields.map(field => [field + row.key, row[field]]));
  return new Map([
    ['up', cluster.nodes.filter(isNodeUp).length],
    ['writes', sum(cluster.groups, group => group.commandsPerSecond)],
    ['items', sum(cluster.streams, stream => stream.rate)],
    ['slow', findLargest(cluster.groups.filter(group => group.commandsPerSecond > 0), group => group.writeMs)?.writeMs],
    ...['enqueued', 'completed', 'failed', 'waiting'].map(field => [field, sum(cluster.jobs, group => group[field])]),
    ...cluster.nodes.map(node => [node.series, node.cpuPercent]),
    ...cluster.groups.map(group => ['g' + group.key, group.commandsPerSecond]),
    ...cluster.streams.map(stream => ['s' + stream.key, stream.rate]),
    ...cluster.functions.flatMap(row => [['calls' + row.key, row.callsPerSecond], ['failures' + row.key, row.failedPerSecond]]),
    ...select(cluster.functions, 'p50', 'p99'),
    ...select(withChildren(cluster.groups), 'commits', 'conflicts'),
  ]);
}

function appendSamples() {
  const due = Math.floor((cluster.at - feed.sampledAt) / SAMPLE_INTERVAL_MS);
  if (due < 1 || !cluster.isSettled) return;
  feed.sampledAt += due * SAMPLE_INTERVAL_MS;
  feed.series = new Map([...getCurrentValues()].map(([key, value]) => [key, extendSeries(getSeries(key), value, due)]));
}

/** Appends a value after the given number of intervals. More than two intervals without a sample leave a gap in the chart. */
function extendSeries(values, value = null, intervals = 1) {
  return [...values, ...Array(Math.min(MAX_SAMPLES, intervals - 1)).fill(intervals > 2 ? null : value), value].slice(-MAX_SAMPLES);
}
