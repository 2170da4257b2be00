// The streams of the cluster, with their producers and consumers.

const NOTABLE_CONSUMER_LAG = 50, MAX_LISTED_NODES = 3;

function renderStreams() {
  const getConsumerNodes = stream => stream.consumers.map(consumer => consumer.node);
  const rows = filterRows(cluster.streams, stream => [stream.type, stream.key, ...[...stream.producers, ...getConsumerNodes(stream)].map(node => node.name)]);
  const columns = [
    { title: 'Stream', cell: stream => renderName(stream, stream.type), sort: stream => stream.name },
    { title: 'Producers', cell: stream => renderNodeLinks(stream.producers), sort: stream => stream.producers.length },
    { title: 'Consumers', cell: stream => renderNodeLinks(getConsumerNodes(stream)), sort: stream => stream.consumers.length },
    { title: 'Slowest consumer', cell: stream => renderSlowest(stream.consumers, NOTABLE_CONSUMER_LAG) },
    { ...createNumberColumn('Messages/s', 'rate'), cell: stream => [renderSparkline('s' + stream.key), formatRounded(stream.rate)] },
    createNumberColumn('Bytes/s', 'bytesPerSecond', formatBytes),
    createNumberColumn('Missed', 'missed', formatRounded),
  ];
  const details = stream => renderFacts([
    ...stream.producers.map(node => [renderNodeLink(node), 'producer']),
    ...stream.consumers.map(consumer => [renderNodeLink(consumer.node), describeConsumer(consumer)]),
  ]);
  return [
    cluster.streams.length > 0 && renderChart('Messages per second', [{ label: 'All streams', tone: 'accent', values: getSeries('items') }], SAMPLE_INTERVAL_MS),
    renderCard('Producers and consumers', formatPlural(rows.length, 'stream'), renderTable({ id: 'stream-list', rows, columns, details, empty: 'No node produces a stream.' })),
    renderSharedSubscriptions(rows.flatMap(stream => stream.shared)),
  ];
}

function renderSharedSubscriptions(rows) {
  const columns = [
    { title: 'Subscription', cell: row => [row.name, h('small', row.stream)], sort: row => row.name },
    { title: 'Members and their shares', cell: row => row.shares },
    createNumberColumn('Unfinished', 'unfinished', formatRounded),
    createNumberColumn('Oldest', 'oldestMs', ms => formatDuration(ms || null)),
    createNumberColumn('Redelivered', 'redelivered', formatRounded),
    createNumberColumn('Abandoned', 'abandoned', formatRounded),
  ];
  return rows.length > 0 && renderCard('Shared subscriptions', formatPlural(rows.length, 'subscription'), renderTable({ id: 'subscription-list', rows, columns }));
}

function renderNodeLinks(nodes) {
  const listed = [...nodes].sort((a, b) => compareNames(a.name, b.name)).slice(0, MAX_LISTED_NODES);
  return nodes.length ? [listed.map((node, index) => [index > 0 && ', ', renderNodeLink(node)]), nodes.length > listed.length && ` and ${nodes.length - listed.length} more`] : 'none';
}

function renderSlowest(participants, notableLag) {
  const slowest = findLargest(participants, participant => participant.lag);
  return slowest?.lag >= notableLag ? [renderNodeLink(slowest.node), h('small', `${formatRounded(slowest.lag)} behind`)] : UNKNOWN;
}

function describeConsumer({ readPerSecond, lag, missed }) {
  return ['consumer', isKnown(readPerSecond) && `, reads ${formatRounded(readPerSecond)} messages per second`,
    lag >= NOTABLE_CONSUMER_LAG && `, ${formatRounded(lag)} behind`, missed > 0 && `, has missed ${formatRounded(missed)}`];
}
