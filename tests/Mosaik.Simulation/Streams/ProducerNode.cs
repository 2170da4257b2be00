using System.Net;
using System.Threading.Channels;
using Mosaik.Primitives;
using Mosaik.Streams;

namespace Mosaik.Simulation.Streams;

/// <summary>A producer node. It may crash, restart with the same key, or withdraw its stream and offer it again.</summary>
internal sealed class ProducerNode : IDisposable
{
    public static readonly StreamId Stream = "datums";

    /// <summary>The most messages that can be accepted before their waiting senders resume and record them.</summary>
    private const int MaxUnrecorded = 2 * Sender.MaxConcurrentWrites;

    /// <summary>Covers the worst case: 256 KiB in the transport need 70 s at the smallest window and the highest latency.</summary>
    private const double DrainSeconds = 200;

    private readonly StreamsWorld _world;
    private readonly SecretKey _key;
    private readonly List<Task> _senders = [];
    private readonly List<Task> _watches = [];
    private readonly Dictionary<ChannelInfo, (long Datums, long Bytes)> _enqueued = [];
    private Producer<Datum>[] _handles = [];
    private DropCounter? _drops;

    public ProducerNode(StreamsWorld world, int index)
    {
        (_world, Index) = (world, index);
        _key = SecretKey.FromText($"producer {index}");
    }

    public int Index { get; }

    /// <summary>How often the stream was offered before.</summary>
    public int Generation { get; private set; } = -1;

    /// <summary>Null while the node is down.</summary>
    public Network? Network { get; private set; }

    /// <summary>Whether a fault is being applied to the node.</summary>
    public bool IsBusy { get; set; }

    /// <summary>The number of pending writes on all handles.</summary>
    public int PendingWrites { get; set; }

    /// <summary>How often the stream has lost its last consumer.</summary>
    public int LastConsumerLosses { get; private set; }

    /// <summary>A handle of the stream while it is offered.</summary>
    public Producer<Datum>? Offered => _handles is [var first, ..] ? first : null;

    /// <summary>The number of messages accepted in this generation.</summary>
    public long Accepted { get; private set; }

    public PeerId Id => _key.PeerId;

    public IPAddress? Host => Network?.Local.Endpoint.LocalAddresses[0].Address;

    public int ConnectedConsumers => Offered?.Consumers.Count(static c => c.IsConnected) ?? 0;

    public async Task StartAsync()
    {
        _drops = new DropCounter();
        Network = await _world.StartNodeAsync($"p{Index}", _key, [], _drops, producer: Index);
        Open();
    }

    /// <summary>Offers the stream.</summary>
    public void Open()
    {
        Generation++;
        Accepted = 0;
        _enqueued.Clear();
        var plan = _world.Plan;
        var options = new ProducerOptions<Datum>
        {
            StreamId = Stream,
            BufferSize = plan.BufferSize,
            MaxBufferedBytes = plan.MaxBufferedBytes,
            Lagging = plan.Policy,
            StallTimeout = plan.StallTimeout,
            DrainTimeout = TimeSpan.FromMilliseconds(500), // ST-8 bounds each disposal; streams/cycles covers the wait for progress
            MaxConsumers = plan.MaxConsumers,
            AcceptIf = plan.RequiresTag ? static peer => peer.Tags.Contains(SimulatedCredentials.Tag) : null,
            Tickets = plan.RequiresTicket ? [_world.Credentials] : [],
            OnlineWhen = plan.MinimumOnline == 1 ? null : condition => condition.AtLeast(plan.MinimumOnline),
            UndeliveredSink = new UndeliveredSink(_world.Ledger),
            Codec = _world.Codec,
        };

        // Network is set while the stream is open.
        _handles = [.. Enumerable.Range(0, plan.Handles).Select(_ => Network!.Streams.Produce(options))];
        _world.Record(Index, "offers", Generation);
        _watches.Add(_world.Spawn($"watch of p{Index}.{Generation}", () => WatchAsync(_handles[0])));
        for (var handle = 0; handle < _handles.Length; handle++)
        {
            var sender = new Sender(_world, this, _handles[handle], Generation, handle);
            _senders.Add(_world.Spawn($"sender of p{Index}.{Generation}/h{handle}", sender.RunAsync));
        }
    }

    /// <summary>Withdraws the stream, which notifies first its senders and then its consumers.</summary>
    /// <param name="seconds">The time limit for closing each handle. For an idle stream, pass less than the drain timeout.</param>
    public async Task CloseAsync(double seconds = 5)
    {
        var handles = _handles;
        _handles = [];
        foreach (var handle in handles)
            await _world.ExpectAsync(handle.DisposeAsync().AsTask(), seconds, "ST-8", $"p{Index} closes a handle");
        await EndAsync();
        if (Network?.Discovery.Me.Entry.Streams.Contains(Stream) == true)
            _world.Fail("ST-9", $"p{Index} goes on listing the stream that it has withdrawn");
        _world.Record(Index, "withdraws", Generation);
    }

    /// <summary>Shuts the node down gracefully, or crashes it.</summary>
    public async Task StopAsync(bool crash = false)
    {
        // Callers stop only running nodes.
        var node = Network!;
        Network = null;
        var handles = _handles;
        _handles = [];
        _world.Record(Index, crash ? "crashes" : "leaves", Generation);
        if (crash)
            _world.Transports.Crash(node.Local.Endpoint.LocalAddresses[0].Address);
        await _world.ExpectAsync(node.DisposeAsync().AsTask(), 15, "ST-8", $"p{Index} leaves");
        foreach (var handle in handles)
        {
            if (handle.IsOnline)
                _world.Fail("ST-6", $"p{Index} is online although its node has gone");
        }

        await EndAsync();
        if (_drops is { Count: > 0 })
            _world.Faults.Count(FaultKind.LaggingConsumer);
        _drops?.Dispose();
    }

    /// <summary>Checks that all senders finish.</summary>
    public async Task EndSendersAsync()
    {
        await _world.ExpectAsync(Task.WhenAll(_senders), DrainSeconds, "ST-8", $"the senders of p{Index} have ended");
        _senders.Clear();
    }

    /// <summary>Checks that all waits on the closed stream complete.</summary>
    private async Task EndAsync()
    {
        await EndSendersAsync();
        await _world.ExpectAsync(Task.WhenAll(_watches), 5, "ST-8", $"the waits of p{Index} have ended");
        _watches.Clear();
    }

    /// <summary>Counts how often the last consumer is lost.</summary>
    private async Task WatchAsync(Producer<Datum> producer)
    {
        var nobody = producer.When.Unsubscribed();
        try
        {
            while (true)
            {
                await nobody.WaitAsync();
                LastConsumerLosses++;
            }
        }
        catch (ChannelClosedException)
        {
            // The stream was closed.
        }
    }

    public SubscriptionWatch Subscriptions => field ??= new SubscriptionWatch(_world, this);

    /// <summary>Records an accepted message and checks that each consumer's backlog is bounded (ST-7).</summary>
    public void OnAccepted(in Datum datum)
    {
        _world.Record(Index, "sent", datum.Number);
        _world.Ledger.OnAccepted(datum);
        if (datum.Generation != Generation || Offered is not { } first)
            return;
        Accepted++;
        foreach (var channel in first.Consumers)
        {
            Subscriptions.Track(channel);
            if (!_world.Wants(_world.ConsumerOf(channel).Index, datum.Topic))
                continue;
            (var given, var bytes) = _enqueued.GetValueOrDefault(channel);
            _enqueued[channel] = (++given, bytes += datum.Size);
            var waiting = given - channel.Datums - channel.Dropped;
            if (waiting > (2L * _world.Plan.BufferSize) + MaxUnrecorded)
            {
                _world.Fail(
                    "ST-7", $"{waiting} datums of p{Index} wait for {channel}, "
                    + $"the buffer size is {_world.Plan.BufferSize}");
            }

            // The sizes of dropped messages are unknown, so the byte limit is checked only if there are none.
            long largest = (MaxUnrecorded + 1) * (datum.Size - datum.Padding + _world.Plan.MaxPadding);
            if (channel.Dropped == 0 && bytes - channel.Bytes > (2 * _world.Plan.MaxBufferedBytes) + largest)
            {
                _world.Fail(
                    "ST-7", $"{bytes - channel.Bytes} bytes of p{Index} wait for {channel}, "
                    + $"the limit is {_world.Plan.MaxBufferedBytes}");
            }
        }
    }

    /// <summary>
    /// Sends a final message per topic and handle, each with an empty backlog, so that every matching subscriber must receive it.
    /// </summary>
    public async Task SendLastAsync()
    {
        for (var handle = 0; handle < _handles.Length; handle++)
        {
            var sender = new Sender(_world, this, _handles[handle], Generation, handle);
            await FlushAsync(_handles[handle]);
            for (var topic = 0; topic < Datum.Topics; topic++)
            {
                await _world.ExpectAsync(sender.WriteOneAsync(topic), 10, "ST-8", $"p{Index} has sent its last datum");
                await FlushAsync(_handles[handle]);
            }
        }
    }

    /// <summary>Withdraws the stream right after a burst, and checks that the burst is still delivered.</summary>
    public async Task CloseWithBacklogAsync()
    {
        ConsumerNode[] connected = [.. _world.Consumers.Where(consumer => consumer.IsConnectedTo(this))];
        for (var handle = 0; handle < _handles.Length; handle++)
            new Sender(_world, this, _handles[handle], Generation, handle).SendFinalBurst();
        await CloseAsync();
        await _world.UntilAsync(
            () => Array.TrueForAll(connected, HasLast), 5, "ST-3",
            $"what p{Index} had accepted when it withdrew has arrived");
    }

    private Task FlushAsync(Producer<Datum> handle) =>
        _world.ExpectAsync(handle.FlushAsync().AsTask(), DrainSeconds, "ST-8", $"p{Index} has flushed");

    /// <summary>
    /// Whether the producer considers a consumer connected. After a partition, one side may notice a close later than the other.
    /// </summary>
    public bool IsConnectedTo(ConsumerNode consumer) => Offered?.Consumers.Any(c => c.IsConnected && c.ConsumerId == consumer.Id) == true;

    /// <summary>Whether a consumer has received the last matching message of every handle.</summary>
    public bool HasLast(ConsumerNode consumer) => Enumerable.Range(0, _world.Plan.Handles).All(handle =>
        _world.Ledger.LastOf(consumer.Index, consumer.Generation, Index, Generation, handle)
            == _world.Ledger.LastWantedOf(consumer.Index, Index, Generation, handle));

    /// <summary>Checks, once traffic has stopped, that both sides' counters agree and that skipped messages were counted as dropped.</summary>
    public void CheckCounts()
    {
        long missing = 0;
        foreach (var consumer in _world.Consumers)
        {
            missing += consumer.CheckCounts(this, _handles[0].Consumers);
        }

        CheckNothingIsLost();

        // The node runs, so it has a counter.
        if (_world.MayMiss && Generation == 0 && missing > _drops!.Count)
        {
            _world.Fail(
                "ST-3", $"consumers missed {missing} datums of p{Index}, it counted {_drops.Count} dropped ones");
        }
    }

    /// <summary>Checks that, if no connection was lost, each message was either received or reported as undelivered.</summary>
    private void CheckNothingIsLost()
    {
        var eachHasOneConnection = _world.Consumers.All(
            c => !_world.IsEligible(c.Index) || _world.Ledger.CountsOf(c.Index, c.Generation, Index).Connections == 1);
        if (Generation > 0 || !_world.Plan.IsHarmless || _drops is { Count: > 0 } || !eachHasOneConnection)
            return;
        for (var handle = 0; handle < _handles.Length; handle++)
        {
            var accepted = _world.Ledger.AcceptedOf(Index, Generation, handle);
            var received = _world.Merged(Index, Generation).CountOf(handle);
            var undelivered = _world.Ledger.UndeliveredOf(Index, Generation, handle);
            if (received + undelivered != accepted && !_world.ConsumersFilterLocally)
            {
                _world.Fail(
                    "ST-3", $"p{Index}/h{handle} has accepted {accepted} datums, {received} were received by anybody "
                    + $"and {undelivered} said to be for nobody");
            }
        }
    }

    /// <summary>Stops listening to meters.</summary>
    public void Dispose() => _drops?.Dispose();

    /// <inheritdoc/>
    public override string ToString() =>
        $"p{Index}.{Generation}{(Network is null ? " down" : "")} sent {Accepted}, to "
        + (Offered is { } first ? string.Join(", ", first.Consumers) : "nobody");
}
