using System.Net;
using System.Threading.Channels;
using Mosaik.Networking.Protocol;
using Mosaik.Primitives;
using Mosaik.Streams;
using Mosaik.Testing;

namespace Mosaik.Simulation.Streams;

/// <summary>A consumer node. It may crash, restart with the same key, or read slowly.</summary>
internal sealed class ConsumerNode
{
    private static readonly TimeSpan LongestFirstBackoff = TimeSpan.FromMilliseconds(750);
    private static readonly TimeSpan HealthyAfter = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan Handshake = TimeSpan.FromSeconds(1);

    private readonly StreamsWorld _world;
    private readonly SecretKey _key;
    private readonly SimulationRandom _random;
    private readonly List<Task> _loops = [];
    private readonly Dictionary<ProducerNode, (long Datums, TimeSpan At)> _atConnect = [];
    private Consumer<Datum>? _consumer;
    private Action<PeerId, string>? _break;
    private long _readCount;

    public ConsumerNode(StreamsWorld world, int index)
    {
        (_world, Index) = (world, index);
        _key = SecretKey.FromText($"consumer {index}");
        _random = world.RandomOf($"reader/{index}");
    }

    public int Index { get; }

    /// <summary>The number of earlier consumer instances on this node.</summary>
    public int Generation { get; private set; } = -1;

    /// <summary>Null while the node is down.</summary>
    public Network? Network { get; private set; }

    /// <summary>Whether a fault is being applied to the node.</summary>
    public bool IsBusy { get; set; }

    /// <summary>The time until which the application does not read.</summary>
    public TimeSpan PausedUntil { get; set; }

    /// <summary>The number of messages that the application has read since it subscribed.</summary>
    public long ReadCount => _readCount;

    public PeerId Id => _key.PeerId;

    public IPAddress? Host => Network?.Local.Endpoint.LocalAddresses[0].Address;

    /// <summary>The number of established and pending subscriptions.</summary>
    public int Subscriptions => _consumer?.Producers.Count ?? 0;

    public int ConnectedProducers => _consumer?.Producers.Count(static p => p.IsConnected) ?? 0;

    private TimeSpan TicketLifetime => TimeSpan.FromMilliseconds(_random.NextBelow(2000));

    private int TraceIndex => _world.Plan.Producers + Index;

    public async Task StartAsync()
    {
        var isAuthorized = _world.IsEligible(Index);
        Network = await _world.StartNodeAsync($"c{Index}", _key, isAuthorized ? [SimulatedCredentials.Tag] : [], transport: options =>
        {
            var tap = new TransportTap(_world.Transports.CreateTransport(options));
            _break = tap.Break;
            return tap;
        });
        if (isAuthorized && _world.Plan.RequiresTicket)
            Network.Discovery.AddTicket(_world.Credentials.Issue(null));
        Open();
    }

    /// <summary>Removes or restores the tag or ticket that producers require.</summary>
    public void SetAuthorized(bool isAuthorized)
    {
        var discovery = Network?.Discovery;
        if (_world.Plan.RequiresTicket)
            discovery?.ReplaceTicket(_world.Credentials.Issue(isAuthorized ? null : TicketLifetime));
        else if (isAuthorized)
            discovery?.AddTags(SimulatedCredentials.Tag);
        else
            discovery?.RemoveTags(SimulatedCredentials.Tag);
        _world.Record(TraceIndex, isAuthorized ? "is welcome again" : "loses its welcome", Generation);
    }

    /// <summary>Whether the connection to a producer has delivered a message or has lasted for <see cref="HealthyAfter"/>.</summary>
    public bool IsHealthyWith(ProducerNode producer) =>
        IsConnectedTo(producer) && _atConnect.TryGetValue(producer, out var connect)
        && (DatumsOf(producer) > connect.Datums || _world.Now - connect.At >= HealthyAfter);

    /// <summary>Breaks the connection to a producer, if there is one.</summary>
    public void Break(ProducerNode producer) => _break?.Invoke(producer.Id, WireProtocol.Streams.Alpn);

    /// <summary>Subscribes.</summary>
    public void Open()
    {
        Generation++;
        _readCount = 0;
        _world.Ledger.OnConsumerOpened(Index, Generation);

        // Network is set while the consumer is open.
        var consumer = Network!.Streams.Consume(new ConsumerOptions<Datum>
        {
            StreamId = ProducerNode.Stream,
            QueueSize = _world.Plan.QueueSize,
            Criteria = _world.CriteriaOf(Index),
            Backoff = _world.Plan.HasFastBackoff ? static () => new ExponentialBackoff
            {
                Initial = TimeSpan.FromMilliseconds(50),
                Cap = TimeSpan.FromSeconds(2),
            }
            : null,
            Codec = _world.Codec,
        });
        _consumer = consumer;
        _world.Record(TraceIndex, "subscribes", Generation);
        var generation = Generation;
        _loops.Add(_world.Spawn($"reader of c{Index}.{generation}", () => ReadAsync(consumer, generation)));
        foreach (var producer in _world.Producers)
            _loops.Add(_world.Spawn($"watch of c{Index}.{generation}", () => WatchAsync(consumer, generation, producer)));
    }

    /// <summary>Disposes the consumer; the node stays.</summary>
    public async Task CloseAsync()
    {
        var consumer = _consumer;
        _consumer = null;
        if (consumer is not null)
        {
            await _world.ExpectAsync(
                consumer.DisposeAsync().AsTask(), 5, "ST-8", $"c{Index} has closed its subscriptions");
        }
        await EndLoopsAsync();
    }

    /// <summary>Shuts the node down gracefully, or crashes it.</summary>
    public async Task StopAsync(bool crash = false)
    {
        // Callers stop only running nodes.
        var node = Network!;
        Network = null;
        _consumer = null;
        _world.Record(TraceIndex, crash ? "crashes" : "leaves", Generation);
        if (crash)
            _world.Transports.Crash(node.Local.Endpoint.LocalAddresses[0].Address);
        await _world.ExpectAsync(node.DisposeAsync().AsTask(), 15, "ST-8", $"c{Index} leaves");
        await EndLoopsAsync();
    }

    public bool IsConnectedTo(ProducerNode producer) => ChannelTo(producer) is { IsConnected: true };

    /// <summary>Whether its catalog lists a producer with the stream.</summary>
    public bool Knows(ProducerNode producer) =>
        _consumer is not null
        && Network?.Discovery.Catalog.GetKnown(producer.Id)?.Entry.Streams.Contains(ProducerNode.Stream) == true;

    /// <summary>Whether it is connected to a producer over a channel that was made with an earlier process.</summary>
    public bool IsOutdated(ProducerNode producer) => ChannelTo(producer) is { IsConnected: true } channel
        && Network?.Discovery.Catalog.GetKnown(producer.Id)?.Entry.StartedAt > channel.Peer.StartedAt;

    /// <summary>
    /// Whether the consumer has received everything sent on a subscription. False if the counts are not comparable: the consumer has
    /// reconnected, or the producer still lists an earlier process of this node.
    /// </summary>
    public bool HasAll(ProducerNode producer, IReadOnlyList<ChannelInfo> subscriptions, ChannelInfo subscription) =>
        subscription is { IsConnected: true } && subscriptions.Count(other => other.ConsumerId == Id) == 1
        && subscription.ConsumerId == Id && subscription.Peer.StartedAt == Network?.Discovery.Me.Entry.StartedAt
        && _world.Ledger.CountsOf(Index, Generation, producer.Index).Connections == 1
        && ChannelTo(producer) is { IsConnected: true } mine && mine.Datums == subscription.Datums;

    /// <summary>Checks, once traffic has stopped, that the consumer's and the producer's counters agree.</summary>
    /// <returns>The number of messages missed, or 0 if there was more than one connection.</returns>
    public long CheckCounts(ProducerNode producer, IReadOnlyList<ChannelInfo> subscriptions)
    {
        if (_consumer is { } consumer && consumer.Datums != _readCount)
            _world.Fail("ST-3", $"c{Index} has counted {consumer.Datums} datums and was given {_readCount}");
        (var received, var connections, var missing) = _world.Ledger.CountsOf(Index, Generation, producer.Index);
        if (connections != 1 || ChannelTo(producer) is not { IsConnected: true } mine)
            return 0;
        var theirs = subscriptions.SingleOrDefault(c => c.ConsumerId == _key.PeerId);
        if (theirs is null || theirs.Datums != mine.Datums || theirs.Bytes != mine.Bytes
            || (mine.Datums != received && !_world.ConsumersFilterLocally))
        {
            _world.Fail("ST-3", $"p{producer.Index} has sent {theirs?.Datums} datums ({theirs?.Bytes} B) to c{Index}, "
                + $"which has counted {mine.Datums} ({mine.Bytes} B) and was given {received}");
        }

        return missing;
    }

    /// <inheritdoc/>
    public override string ToString() =>
        $"c{Index}.{Generation}{(Network is null ? " down" : "")} took {_readCount}, from "
        + (_consumer is null ? "nobody" : string.Join(", ", _consumer.Producers));

    private ChannelInfo? ChannelTo(ProducerNode producer) =>
        _consumer?.Producers.FirstOrDefault(c => c.ProducerId == producer.Id);

    private async Task EndLoopsAsync()
    {
        await _world.ExpectAsync(Task.WhenAll(_loops), 60, "ST-8", $"the reader and the waits of c{Index} have ended");
        _loops.Clear();
    }

    private async Task ReadAsync(Consumer<Datum> consumer, int generation)
    {
        while (await consumer.WaitToReadAsync())
        {
            if (consumer.Count > _world.Plan.QueueSize && !_world.IsMixed)
            {
                _world.Fail(
                    "ST-7", $"{consumer.Count} datums wait in c{Index}, the queue size is {_world.Plan.QueueSize}");
            }
            while (consumer.TryRead(out var datum))
            {
                _readCount++;
                _world.Record(
                    TraceIndex, "got", (((long)datum.Producer << 8) | (uint)datum.Handle) << 32 | (uint)datum.Number);
                _world.Ledger.OnReceived(Index, generation, datum);
                if (consumer != _consumer || _world.IsQuiet)
                    continue; // slow reading no longer tests anything
                if (_world.Plan.IsSlow[Index])
                    await _world.DelayAsync(TimeSpan.FromMilliseconds(NextPauseMs()));
                if (PausedUntil > _world.Now)
                    await _world.DelayAsync(PausedUntil - _world.Now);
            }
        }
    }

    /// <summary>Returns a read pause: usually zero, sometimes short, and rarely longer than any stall timeout.</summary>
    private int NextPauseMs() => _random.NextBelow(64) switch
    {
        0 => _random.NextBelow(9000),
        < 16 => _random.NextBelow(1200),
        _ => 0,
    };

    /// <summary>Records each connection to a producer and checks how long reconnecting took.</summary>
    private async Task WatchAsync(Consumer<Datum> consumer, int generation, ProducerNode producer)
    {
        var connected = consumer.When.Subscribed().WithPredicate(peer => peer.Id == producer.Id);
        var lost = connected.Not();
        TimeSpan? lostAt = null;
        _atConnect.Remove(producer);
        try
        {
            while (true)
            {
                await connected.WaitAsync();
                _world.Record(TraceIndex, "connected", producer.Index);
                _world.Ledger.OnConnected(Index, generation, producer.Index);
                CheckReconnected(producer, lostAt);
                var before = DatumsOf(producer);
                _atConnect[producer] = (before, _world.Now);
                await lost.WaitAsync();
                lostAt = DatumsOf(producer) > before ? _world.Now : null;
            }
        }
        catch (ChannelClosedException)
        {
            // The consumer was closed.
        }
    }

    /// <summary>
    /// Checks that a connection that delivered a message resets the backoff. Applies only to plans in which the first retry must succeed;
    /// in others, a lagging consumer may be disconnected before it receives anything.
    /// </summary>
    private void CheckReconnected(ProducerNode producer, TimeSpan? lostAt)
    {
        var plan = _world.Plan;
        if (plan is not { IsGentle: true, HasAccessRule: false, MaxConsumers: int.MaxValue, Policy: LagPolicy.Skip })
            return;
        if (lostAt is { } since && _world.Now - since > LongestFirstBackoff + Handshake)
        {
            _world.Fail(
                "ST-9", $"c{Index} took {(_world.Now - since).TotalSeconds:f3} s to connect again with "
                + $"p{producer.Index} after a healthy connection");
        }
    }

    private long DatumsOf(ProducerNode producer) => ChannelTo(producer)?.Datums ?? 0;
}
