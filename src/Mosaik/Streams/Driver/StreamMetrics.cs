using System.Diagnostics;
using System.Diagnostics.Metrics;
using Mosaik.Diagnostics;
using Mosaik.Primitives;

namespace Mosaik.Streams.Driver;

/// <summary>The <c>mosaik.streams.*</c> metrics of one node.</summary>
internal sealed class StreamMetrics
{
    private readonly GuardedCounter _producersActive;
    private readonly GuardedCounter _consumersActive;
    private readonly GuardedCounter _connectionsAccepted;
    private readonly GuardedCounter _connectionsRejected;
    private readonly GuardedCounter _consumersAccepted;
    private readonly GuardedCounter _consumersRejected;
    private readonly GuardedCounter _itemsSent;
    private readonly GuardedCounter _bytesSent;
    private readonly GuardedCounter _itemsDroppedByProducer;
    private readonly GuardedCounter _itemsUndelivered;
    private readonly GuardedCounter _itemsUnsentAtClose;
    private readonly GuardedCounter _itemsConsumed;
    private readonly GuardedCounter _bytesConsumed;
    private readonly GuardedCounter _itemsDroppedByConsumer;
    private readonly GuardedCounter _itemsUndecodable;
    private readonly GuardedCounter _itemsMissed;
    private readonly GuardedCounter _messagesTotal;
    private readonly GuardedCounter _bytesTotal;
    private readonly GuardedGauge _consumersConnected;
    private readonly GuardedGauge _producersConnected;
    private readonly Meter _meter;
    private readonly Lock _lock = new();
    private readonly Dictionary<StreamId, long> _consumerCounts = [];
    private readonly Dictionary<StreamId, long> _producerCounts = [];
    private readonly string _networkLabel;
    private readonly TagList _networkLabels;

    public StreamMetrics(Meter meter, NetworkId network)
    {
        _meter = meter;
        _networkLabel = network.ToString("S", null);
        _networkLabels = new TagList { { "network", _networkLabel } };
        _producersActive = meter.CreateUpDownCounter<long>("mosaik.streams.producers.active", null, "Streams that this node produces.");
        _consumersActive = meter.CreateUpDownCounter<long>("mosaik.streams.consumers.active", null, "Consumers open on this node.");
        _connectionsAccepted = meter.CreateCounter<long>(
            "mosaik.streams.connections.accepted", null, "Incoming subscriptions with a valid handshake.");
        _connectionsRejected = meter.CreateCounter<long>("mosaik.streams.connections.rejected", null,
            "Incoming subscriptions rejected during the handshake.");
        _consumersAccepted = meter.CreateCounter<long>("mosaik.streams.producer.consumers.accepted", null, "Subscriptions accepted.");
        _consumersRejected = meter.CreateCounter<long>(
            "mosaik.streams.producer.consumers.rejected", null, "Subscriptions rejected by an access rule, a ticket check or a limit.");
        _itemsSent = meter.CreateCounter<long>("mosaik.streams.producer.items.sent", null, "Messages sent, counted once per consumer.");
        _bytesSent = meter.CreateCounter<long>("mosaik.streams.producer.bytes.sent", "By", "Payload bytes sent.");
        _itemsDroppedByProducer = meter.CreateCounter<long>(
            "mosaik.streams.producer.items.dropped", null, "Messages that consumers missed because they were lagging or silent.");
        _itemsUndelivered = meter.CreateCounter<long>("mosaik.streams.producer.items.undelivered", null,
            "Messages that were not delivered to any consumer.");
        _itemsUnsentAtClose = meter.CreateCounter<long>(
            "mosaik.streams.producer.items.abandoned", null, "Messages still waiting to be sent to a consumer when the stream was closed.");
        _itemsConsumed = meter.CreateCounter<long>(
            "mosaik.streams.consumer.items.received", null, "Messages read by the application.");
        _bytesConsumed = meter.CreateCounter<long>("mosaik.streams.consumer.bytes.received", "By",
            "Payload bytes read by the application.");
        _itemsDroppedByConsumer = meter.CreateCounter<long>(
            "mosaik.streams.consumer.items.dropped", null, "Messages dropped because a consumer's queue was full.");
        _itemsUndecodable = meter.CreateCounter<long>(
            "mosaik.streams.consumer.items.undecodable", null, "Messages that could not be deserialized.");
        _itemsMissed = meter.CreateCounter<long>(
            "mosaik.streams.consumer.items.missed", null, "Messages that a consumer without criteria missed while it was disconnected from a producer.");
        _messagesTotal = meter.CreateCounter<long>("mosaik.streams.messages.total", null, "Messages sent and received on the wire.");
        _bytesTotal = meter.CreateCounter<long>("mosaik.streams.bytes.total", "By", "Payload bytes sent and received on the wire.");
        _consumersConnected = meter.CreateGauge<long>("mosaik.streams.producer.consumers", null, "Connected consumers.");
        _producersConnected = meter.CreateGauge<long>("mosaik.streams.consumer.producers", null, "Connected producers.");
        GuardedCounter.Initialize(_networkLabels, _producersActive, _connectionsAccepted, _connectionsRejected);
    }

    /// <summary>Labels of one stream; built once per producer or consumer.</summary>
    public TagList CreateLabels(StreamId stream) =>
        new() { { "stream", stream.ToString("S", null) }, { "network", _networkLabel }, { "name", stream.Name ?? "" } };

    public void OnProducerOpened() => _producersActive.Add(1, _networkLabels);

    /// <summary>Initializes the time series of a produced stream to zero.</summary>
    public void InitializeProducerSeries(StreamId stream, in TagList labels)
    {
        GuardedCounter.Initialize(
            labels, _consumersAccepted, _consumersRejected, _itemsSent, _bytesSent, _itemsDroppedByProducer, _itemsUndelivered, _itemsUnsentAtClose,
            _messagesTotal, _bytesTotal);
        AdjustConsumerCount(stream, labels, 0);
    }

    public void OnProducerClosed() => _producersActive.Add(-1, _networkLabels);

    public void OnConsumerOpened(StreamId stream, in TagList labels)
    {
        _consumersActive.Add(1, labels);
        GuardedCounter.Initialize(labels, _itemsConsumed, _bytesConsumed, _itemsDroppedByConsumer, _itemsUndecodable, _itemsMissed, _messagesTotal, _bytesTotal);
        AdjustProducerCount(stream, labels, 0);
    }

    public void OnConsumerClosed(in TagList labels) => _consumersActive.Add(-1, labels);

    public void OnConnectionAccepted() => _connectionsAccepted.Add(1, _networkLabels);

    public void OnConnectionRejected() => _connectionsRejected.Add(1, _networkLabels);

    public void OnSubscriptionAccepted(in TagList labels) => _consumersAccepted.Add(1, labels);

    public void OnSubscriptionRejected(in TagList labels) => _consumersRejected.Add(1, labels);

    /// <summary>Records that a consumer connected to (+1) or disconnected from (−1) a local producer.</summary>
    public void AdjustConsumerCount(StreamId stream, in TagList labels, int delta) =>
        AdjustGauge(_consumersConnected, _consumerCounts, stream, labels, delta);

    /// <summary>Records that a local consumer connected to (+1) or disconnected from (−1) a producer.</summary>
    public void AdjustProducerCount(StreamId stream, in TagList labels, int delta) =>
        AdjustGauge(_producersConnected, _producerCounts, stream, labels, delta);

    /// <summary>Counts a batch sent to one consumer.</summary>
    public void RecordSent(in TagList labels, long items, long bytes)
    {
        _itemsSent.Add(items, labels);
        _bytesSent.Add(bytes, labels);
        AddToTotals(labels, items, bytes);
    }

    public void RecordDroppedByProducer(in TagList labels, long items) => _itemsDroppedByProducer.Add(items, labels);

    /// <summary>Counts the messages that one consumer had not acknowledged when the stream closed.</summary>
    public void RecordUnsentAtClose(in TagList labels, long items) => _itemsUnsentAtClose.Add(items, labels);

    /// <summary>Counts a message that had no recipient.</summary>
    public void RecordUndelivered(in TagList labels) => _itemsUndelivered.Add(1, labels);

    public void RecordDroppedByConsumer(in TagList labels) => _itemsDroppedByConsumer.Add(1, labels);

    public void RecordMissed(in TagList labels, long items) => _itemsMissed.Add(items, labels);

    /// <summary>Counts a batch of received messages.</summary>
    public void RecordArrived(in TagList labels, long items, long bytes) => AddToTotals(labels, items, bytes);

    public void RecordUndecodable(in TagList labels) => _itemsUndecodable.Add(1, labels);

    /// <summary>Returns the counters of a shared subscription. They exist only from the first subscription, because each counter starts with a series.</summary>
    public (GuardedCounter Redelivered, GuardedCounter Abandoned) CreateSharedCounters(in TagList labels)
    {
        GuardedCounter redelivered = _meter.CreateCounter<long>(
            "mosaik.streams.shared.redelivered", null, "Messages of a shared subscription that were delivered again, because their member had failed.");
        GuardedCounter abandoned = _meter.CreateCounter<long>(
            "mosaik.streams.shared.abandoned", null, "Messages of a shared subscription that were given up. Warning 3400 names the cause.");
        GuardedCounter.Initialize(labels, redelivered, abandoned);
        return (redelivered, abandoned);
    }

    public (GuardedGauge Backlog, GuardedGauge OldestAge, GuardedGauge Members) CreateSharedGauges() => (
        _meter.CreateGauge<long>("mosaik.streams.shared.backlog", null, "Unfinished messages of a shared subscription, including those that wait for a member."),
        _meter.CreateGauge<long>("mosaik.streams.shared.oldest.age", "s", "The age of the oldest unfinished message of a shared subscription."),
        _meter.CreateGauge<long>("mosaik.streams.shared.members", null, "Members of a shared subscription that are connected to this producer."));

    /// <summary>Returns the histogram that work queues also use. Another description would create a second instrument.</summary>
    public GuardedHistogram CreateProcessDuration() =>
        _meter.CreateHistogram("messaging.process.duration", "s", "Time that a handler has run.", tags: null, GuardedHistogram.SecondsBuckets);

    /// <summary>Counts messages that the application read.</summary>
    public void RecordConsumed(in TagList labels, long bytes, long items = 1)
    {
        _itemsConsumed.Add(items, labels);
        _bytesConsumed.Add(bytes, labels);
    }

    private void AddToTotals(in TagList labels, long items, long bytes)
    {
        _messagesTotal.Add(items, labels);
        _bytesTotal.Add(bytes, labels);
    }

    private void AdjustGauge(GuardedGauge gauge, Dictionary<StreamId, long> counts, StreamId stream, in TagList labels, int delta)
    {
        lock (_lock)
        {
            var count = counts.GetValueOrDefault(stream) + delta;
            counts[stream] = count;
            if (count == 0)
                counts.Remove(stream);
            gauge.Record(count, labels); // under the lock, so that the last recorded value is the current count
        }
    }
}
