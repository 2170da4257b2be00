using System.Threading.Channels;
using Mosaik.Networking;
using Mosaik.Primitives;
using Mosaik.Simulation.Deployments;
using Mosaik.Streams;
using Mosaik.Testing;

namespace Mosaik.Simulation.Streams.Sharing;

/// <summary>One producer with its writer, its sink, and the oracles that account for its messages.</summary>
internal sealed class Source
{
    private const int DeviceCount = 12;
    private const int SiteCount = 5;

    /// <summary>About as many messages fit into the bytes that a subscription without members may hold.</summary>
    private const int HeldCount = 40;

    private readonly SharingWorld _world;
    private readonly SimulationRandom _random;
    private readonly int _index;
    private readonly int _bufferSize;
    private readonly bool _requiresSubscriptions;
    private int? _unflushedLossNumber; // the oldest accepted message that was given up since a flush last failed
    private bool _hasLostMessages;
    private bool _hasServedAll;
    private int _firstUncheckedNumber; // the dashboard's copies of earlier messages have been checked

    public Source(SharingWorld world, int index, Host host, SimulationRandom random)
    {
        (_world, _index, Host, _random) = (world, index, host, random);
        (_bufferSize, _requiresSubscriptions, SkipsLagging) = (random.Pick(4, 8, 32), random.OneIn(2), random.OneIn(6));
        Producer = host.Node.Streams.Produce(SharingWorld.Stream, new ProducerOptions<Reading>
        {
            BufferSize = _bufferSize,
            MaxBufferedBytes = HeldCount * 700,
            Lagging = SkipsLagging ? LagPolicy.Skip : LagPolicy.SlowProducer,
            OnlineWhen = _requiresSubscriptions ? consumers => world.Subscriptions.Aggregate(consumers, static (c, s) => c.WithSubscription(s.Name)) : null,
            UndeliveredSink = new Sink(this),
        });
        _ = world.Spawn($"the writer of {this}", RunAsync);
    }

    public Host Host { get; }

    public Producer<Reading> Producer { get; }

    public bool SkipsLagging { get; }

    /// <summary>All messages by number.</summary>
    public List<Message> Messages { get; } = [];

    /// <summary>The messages that may be unfinished in a subscription, oldest first.</summary>
    public List<Message> Unfinished { get; } = [];

    /// <summary>Whether the producer or its node has been asked to stop.</summary>
    public bool IsClosing { get; private set; }

    public bool IsLive => !IsClosing && !Host.IsDead;

    public bool IsWriting { get; private set; } = true;

    /// <summary>The number of the newest message that the ordinary consumer has read.</summary>
    public int DashboardNumber { get; private set; } = -1;

    /// <summary>The number of losses that the producer must log. Its sink also gets the messages that no filter selects.</summary>
    public int LossCount => Messages.Sum(static message => Array.TrueForAll(message.Copies, static copy => !copy.IsOptional) ? message.ReportCount : 0);

    /// <summary>Whether the producer serves the dashboard, and exactly the current members.</summary>
    public bool IsConnectedToAll => GetConnected(subscription: null).Any()
        && _world.Subscriptions.TrueForAll(s => GetConnected(s.Name).Order().SequenceEqual(s.Members.Select(static member => member.Host.Id).Order()));

    public async Task FlushAsync()
    {
        var last = Messages.FindLast(static message => message.IsAccepted)?.Reading.Number;
        while (!await TryFlushAsync())
            _unflushedLossNumber = null;
        if (_unflushedLossNumber <= last && !Host.IsDead)
            _world.Fail("SS-11", $"no flush of {this} has failed for message {_unflushedLossNumber}");
        CheckAccounts(last, "its flush has returned");
    }

    public void OnClosing()
    {
        if (!IsClosing)
            (IsClosing, _hasServedAll) = (true, IsConnectedToAll);
    }

    /// <summary>Checks that a subscription without members delays the writes only if it is full.</summary>
    public void CheckPause(Subscription subscription)
    {
        var state = Host.Node.Streams.GetSharedSubscriptions().Find(state => state.Name == subscription.Name);
        if (state is { Members.Count: 0, UnfinishedCount: < HeldCount - 5 } && Producer.WaitReason?.Contains($"{subscription.Name}, which has no", StringComparison.Ordinal) == true)
            _world.Fail("SS-12", $"{this} pauses for {subscription.Name}, which holds only {state.UnfinishedCount} messages");
    }

    /// <summary>Checks that the messages up to a number are finished or reported in every subscription.</summary>
    public void CheckAccounts(int? lastNumber, string occasion)
    {
        if (!Host.IsDead && Messages.Find(message => message.Reading.Number <= lastNumber && message is { IsAccepted: true, OwedCount: > 0 }) is { } lost)
            _world.Fail("SS-4", $"{lost} is neither finished nor reported, but {occasion}");
    }

    /// <summary>Writes one message for each key, in a burst unless that could lose some.</summary>
    public async Task<List<Message>> ProbeAsync()
    {
        List<Message> probe = [];
        for (var device = 0; device < DeviceCount; device++)
        {
            probe.Add(new Message(this, new Reading(_index, Messages.Count, device, $"site {device % SiteCount}", IsAlarm: true), _world.Subscriptions.Count));
            await WriteAsync(probe[^1]);
            if (SkipsLagging && probe.Count % _bufferSize == 0)
                await FlushAsync();
        }

        await FlushAsync();
        return probe;
    }

    /// <summary>Checks that a message which waits for its retry delays no message of another key.</summary>
    public async Task ProbeRetryAsync()
    {
        List<Message> probe = [];
        for (var device = 0; device < 4; device++)
        {
            var reading = new Reading(_index, Messages.Count, device, $"site {device}", IsAlarm: true);
            probe.Add(new Message(this, reading, _world.Subscriptions.Count) { FailsOnce = device == 0, IsInstant = true });
            await WriteAsync(probe[^1]);
        }

        await Host.DelayAsync(TimeSpan.FromSeconds(1));
        foreach (var subscription in _world.Subscriptions.Where(static subscription => subscription.QueueSize >= 4))
        {
            if (probe.Skip(1).FirstOrDefault(message => !message.IsOverIn(subscription)) is { } delayed)
                _world.Fail("SS-9", $"{delayed} waits in {subscription.Name} for the retry of another key");
        }

        await FlushAsync();
    }

    public void OnDashboardRead(int number)
    {
        if (number <= DashboardNumber)
            _world.Fail("SS-1", $"the dashboard reads {Messages[number]} after message {DashboardNumber}");
        (DashboardNumber, Messages[number].HasReachedDashboard) = (number, true);
    }

    /// <summary>Checks that the ordinary consumer has got the messages since the last check, unless a fault or the lag policy allows gaps.</summary>
    public void CheckDashboard()
    {
        if (_world.IsCalm && !SkipsLagging && Messages.Skip(_firstUncheckedNumber).FirstOrDefault(static message => !message.HasReachedDashboard) is { } missed)
            _world.Fail("SS-1", $"the dashboard has missed {missed}, although nothing has failed");
        _firstUncheckedNumber = Messages.Count;
    }

    public override string ToString() => $"producer {_index} on {Host}";

    private IEnumerable<PeerId> GetConnected(string? subscription) =>
        Producer.Consumers.Where(channel => channel.IsConnected && channel.SharedSubscription == subscription).Select(static channel => channel.ConsumerId);

    private async Task<bool> TryFlushAsync()
    {
        try
        {
            await Producer.FlushAsync();
            return true;
        }
        catch (MessagesLostException) when (_hasLostMessages || Host.IsDead)
        {
            return false;
        }
    }

    private async Task RunAsync()
    {
        // A producer owes nothing to a consumer that it has never seen, or to a subscription that the other nodes may not know.
        while (IsLive && !(GetConnected(subscription: null).Any() && _world.Subscriptions.TrueForAll(s => s.IsKnown || GetConnected(s.Name).Any())))
            await Host.DelayAsync(TimeSpan.FromMilliseconds(50));
        try
        {
            for (; IsLive; await Host.DelayAsync(IsWriting ? _random.Milliseconds(10, 500) : TimeSpan.FromMilliseconds(300)))
            {
                IsWriting = _world.IsLoaded;
                for (var count = IsWriting ? _random.Pick(1, 2, 3, 10) : 0; count > 0 && IsLive; count--)
                    await WriteAsync(CreateMessage());
                if (IsWriting && IsLive && _random.OneIn(20))
                    await FlushAsync();
            }
        }
        catch (Exception error) when (!IsLive && error is (ChannelClosedException or NetworkClosedException))
        {
            // The producer has closed during a write.
        }
    }

    private Message CreateMessage() => new(
        this, new Reading(_index, Messages.Count, _random.NextBelow(DeviceCount), $"site {_random.NextBelow(SiteCount)}", IsAlarm: !_random.OneIn(3)),
        _world.Subscriptions.Count)
    {
        IsPoison = _world.HasThrowingHandlers && _random.OneIn(60),
        Hangs = _world.HasThrowingHandlers && _random.OneIn(150),
        FailuresLeft = _world.HasThrowingHandlers && _random.OneIn(25) ? 1 + _random.NextBelow(Member.MaxAttempts - 1) : 0,
    };

    private async Task WriteAsync(Message message)
    {
        Unfinished.RemoveAll(other => _world.Subscriptions.TrueForAll(other.IsOverIn));
        Messages.Add(message);
        Unfinished.Add(message);
        MarkOptional(message);
        await Producer.WriteAsync(message.Reading);
        message.IsAccepted = true;
        MarkOptional(message); // a rolling update may have begun while the write waited
        foreach (var subscription in _world.Subscriptions)
        {
            // A member whose messages fail has a reserve of one more buffer.
            var buffers = SkipsLagging || _world.HasThrowingHandlers ? 2 : 1;
            var (count, limit) = (Unfinished.Count(other => !other.IsOverIn(subscription)), _bufferSize * buffers * subscription.RecentMemberCount);
            limit += subscription.Departures.Count > 0 || !_world.IsCalm || _world.HasNewSource ? HeldCount : 0;
            if (count > limit && !Host.IsDead)
                _world.Fail("SS-5", $"{this} holds {count} messages for {subscription.Name}, but its buffers have room for {limit}");
        }
    }

    private void MarkOptional(Message message)
    {
        foreach (var subscription in _world.Subscriptions)
            message.Copies[subscription.Index].IsOptional |= !subscription.Rules.TrueForAll(rule => rule.Selects(message.Reading));
    }

    private void OnReported(Message message)
    {
        _world.Record(Host.Index, "gives up", message.Reading.Number);
        var allowedCount = _world.Subscriptions.Count(subscription => (IsClosing && MayBeUnfinished(subscription)) || SkipsLagging || message.Copies[subscription.Index].IsSkipped
            || !subscription.Rules.TrueForAll(rule => rule.Selects(message.Reading)) || (!_requiresSubscriptions && _world.Now - subscription.VacatedAt >= TimeSpan.FromMinutes(5)));
        if (message.IsAccepted)
            (_hasLostMessages, _unflushedLossNumber) = (true, Math.Min(_unflushedLossNumber ?? int.MaxValue, message.Reading.Number));
        if (++message.ReportCount > allowedCount)
            _world.Fail("SS-7", $"{message} is given up without a cause");
    }

    /// <summary>Whether a stopping producer may have lacked members that make progress. Those of its own node must stay.</summary>
    private bool MayBeUnfinished(Subscription subscription) =>
        !_hasServedAll || !_world.IsCalm || _world.HasThrowingHandlers || subscription.Departures.Exists(host => host != Host);

    private sealed class Sink(Source source) : ChannelWriter<Reading>
    {
        public override bool TryWrite(Reading item)
        {
            if (!source.Host.IsDead)
                source.OnReported(source.Messages[item.Number]);
            return true;
        }

        public override ValueTask<bool> WaitToWriteAsync(CancellationToken cancellationToken = default) => new(true);
    }
}
