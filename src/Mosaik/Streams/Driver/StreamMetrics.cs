using System.Diagnostics;
using System.Diagnostics.Metrics;
using Mosaik.Diagnostics;
using Mosaik.Primitives;

namespace Mosaik.Streams.Driver;

/// <summary>The <c>mosaik.streams.*</c> metrics of one network.</summary>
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
    private readonly GuardedCounter _itemsDropped;
    private readonly GuardedCounter _itemsUndelivered;
    private readonly GuardedCounter _itemsAbandoned;
    private readonly GuardedCounter _itemsReceived;
    private readonly GuardedCounter _bytesReceived;
    private readonly GuardedCounter _itemsDiscarded;
    private readonly GuardedCounter _itemsUndecodable;
    private readonly GuardedCounter _datumsTotal;
    private readonly GuardedCounter _bytesTotal;
    private readonly GuardedGauge _consumersConnected;
    private readonly GuardedGauge _producersConnected;
    private readonly Lock _lock = new();
    private readonly Dictionary<StreamId, long> _consumers = [];
    private readonly Dictionary<StreamId, long> _producers = [];
    private readonly string _networkLabel;
    private readonly TagList _network;

    public StreamMetrics(Meter meter, NetworkId network)
    {
        _networkLabel = network.ToString("S", null);
        _network = new TagList { { "network", _networkLabel } };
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
        _itemsDropped = meter.CreateCounter<long>(
            "mosaik.streams.producer.items.dropped", null, "Messages that consumers missed because they were lagging.");
        _itemsUndelivered = meter.CreateCounter<long>("mosaik.streams.producer.items.undelivered", null,
            "Messages that were not delivered to any consumer.");
        _itemsAbandoned = meter.CreateCounter<long>(
            "mosaik.streams.producer.items.abandoned", null, "Messages still waiting to be sent to a consumer when the stream was closed.");
        _itemsReceived = meter.CreateCounter<long>(
            "mosaik.streams.consumer.items.received", null, "Messages read by the application.");
        _bytesReceived = meter.CreateCounter<long>("mosaik.streams.consumer.bytes.received", "By",
            "Payload bytes read by the application.");
        _itemsDiscarded = meter.CreateCounter<long>(
            "mosaik.streams.consumer.items.dropped", null, "Messages dropped because a consumer's queue was full.");
        _itemsUndecodable = meter.CreateCounter<long>(
            "mosaik.streams.consumer.items.undecodable", null, "Messages that could not be deserialized.");
        _datumsTotal = meter.CreateCounter<long>("mosaik.streams.messages.total", null, "Messages sent and received on the wire.");
        _bytesTotal = meter.CreateCounter<long>("mosaik.streams.bytes.total", "By", "Payload bytes sent and received on the wire.");
        _consumersConnected = meter.CreateGauge<long>("mosaik.streams.producer.consumers", null, "Connected consumers.");
        _producersConnected = meter.CreateGauge<long>("mosaik.streams.consumer.producers", null, "Connected producers.");
        GuardedCounter.Initialize(_network, _producersActive, _connectionsAccepted, _connectionsRejected);
    }

    /// <summary>Labels of one stream; built once per producer or consumer.</summary>
    public TagList LabelsOf(StreamId stream) =>
        new() { { "stream", stream.ToString("S", null) }, { "network", _networkLabel }, { "name", stream.Name ?? "" } };

    public void ProducerOpened() => _producersActive.Add(1, _network);

    /// <summary>Initializes the time series of a produced stream to zero.</summary>
    public void BeginProducing(StreamId stream, in TagList labels)
    {
        GuardedCounter.Initialize(
            labels, _consumersAccepted, _consumersRejected, _itemsSent, _bytesSent, _itemsDropped, _itemsUndelivered, _itemsAbandoned,
            _datumsTotal, _bytesTotal);
        ConsumersConnected(stream, labels, 0);
    }

    public void ProducerClosed() => _producersActive.Add(-1, _network);

    public void ConsumerOpened(StreamId stream, in TagList labels)
    {
        _consumersActive.Add(1, labels);
        GuardedCounter.Initialize(labels, _itemsReceived, _bytesReceived, _itemsDiscarded, _itemsUndecodable, _datumsTotal, _bytesTotal);
        ProducersConnected(stream, labels, 0);
    }

    public void ConsumerClosed(in TagList labels) => _consumersActive.Add(-1, labels);

    public void ConnectionAccepted() => _connectionsAccepted.Add(1, _network);

    public void ConnectionRejected() => _connectionsRejected.Add(1, _network);

    public void SubscriptionAccepted(in TagList labels) => _consumersAccepted.Add(1, labels);

    public void SubscriptionRejected(in TagList labels) => _consumersRejected.Add(1, labels);

    /// <summary>Records that a consumer connected to (+1) or disconnected from (−1) a local producer.</summary>
    public void ConsumersConnected(StreamId stream, in TagList labels, int change) =>
        Record(_consumersConnected, _consumers, stream, labels, change);

    /// <summary>Records that a local consumer connected to (+1) or disconnected from (−1) a producer.</summary>
    public void ProducersConnected(StreamId stream, in TagList labels, int change) =>
        Record(_producersConnected, _producers, stream, labels, change);

    /// <summary>Counts a batch sent to one consumer.</summary>
    public void Sent(in TagList labels, long items, long bytes)
    {
        _itemsSent.Add(items, labels);
        _bytesSent.Add(bytes, labels);
        Total(labels, items, bytes);
    }

    public void Dropped(in TagList labels, long items) => _itemsDropped.Add(items, labels);

    /// <summary>Counts the messages that were still queued for one consumer when the stream closed.</summary>
    public void Abandoned(in TagList labels, long items) => _itemsAbandoned.Add(items, labels);

    /// <summary>Counts a message that had no recipient.</summary>
    public void Undelivered(in TagList labels) => _itemsUndelivered.Add(1, labels);

    /// <summary>Counts a message dropped from a consumer's full queue.</summary>
    public void Discarded(in TagList labels) => _itemsDiscarded.Add(1, labels);

    /// <summary>Counts a batch of received messages.</summary>
    public void Arrived(in TagList labels, long items, long bytes) => Total(labels, items, bytes);

    public void Undecodable(in TagList labels) => _itemsUndecodable.Add(1, labels);

    /// <summary>Counts a message that the application read.</summary>
    public void Received(in TagList labels, long bytes)
    {
        _itemsReceived.Add(1, labels);
        _bytesReceived.Add(bytes, labels);
    }

    private void Total(in TagList labels, long items, long bytes)
    {
        _datumsTotal.Add(items, labels);
        _bytesTotal.Add(bytes, labels);
    }

    private void Record(GuardedGauge gauge, Dictionary<StreamId, long> counts, StreamId stream, in TagList labels, int change)
    {
        long count;
        lock (_lock)
        {
            count = counts.GetValueOrDefault(stream) + change;
            counts[stream] = count;
            if (count == 0)
                counts.Remove(stream);
        }

        gauge.Record(count, labels);
    }
}
