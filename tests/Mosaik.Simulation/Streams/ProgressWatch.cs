using Mosaik.Streams;

namespace Mosaik.Simulation.Streams;

/// <summary>Polls one producer to check that it makes progress while it is online and writes are pending.</summary>
/// <remarks>
/// <para>Consumers that block a writer and read nothing for the stall timeout are disconnected or skipped. A consumer that reads from any
/// producer reports that within a second to all except plain (Rust-like) producers. The wait of a single write is unbounded: a subscription
/// holds up to two buffers, accepts more only below one, and restarts the timeout with each message sent. The check therefore limits each
/// period without progress.</para> <para>A subscription that has delivered everything has free capacity, so pending writes must complete
/// immediately. With <c>SlowProducer</c> this requires all subscriptions to be idle. Otherwise one idle subscription without a filter is
/// enough.</para>
/// </remarks>
internal sealed class ProgressWatch(StreamsWorld world, ProducerNode owner)
{
    private static readonly TimeSpan Slack = TimeSpan.FromMilliseconds(200);
    private static readonly TimeSpan ProgressReportDelay = TimeSpan.FromSeconds(1);

    private IReadOnlyList<ChannelInfo> _channels = [];
    private State? _last;
    private TimeSpan _since;
    private bool _hadCapacity;
    private long _taken;
    private TimeSpan _reportedAt;

    /// <summary>Called a few times per second.</summary>
    public void Check()
    {
        if (owner.Offered is not { IsOnline: true } producer || owner.PendingWrites == 0)
        {
            _last = null;
            return;
        }

        var taken = world.IsPlain(owner.Index) ? 0 : world.Consumers.Where(c => c.IsConnectedTo(owner)).Sum(static c => c.ReadCount);
        if (taken != _taken)
            (_taken, _reportedAt) = (taken, world.Now + ProgressReportDelay);
        var channels = producer.Consumers;
        var state = new State(
            owner.Accepted, owner.LastConsumerLosses, channels.Count(static c => c.IsConnected),
            channels.Sum(static c => c.Datums));
        var hasCapacity = HasCapacity(channels);
        if (state != _last || !channels.SequenceEqual(_channels))
        {
            (_last, _channels, _since, _hadCapacity) = (state, channels, world.Now, hasCapacity);
            return;
        }

        if (hasCapacity && _hadCapacity)
        {
            world.Fail(
                "ST-8", $"a write of p{owner.Index} waits since t={_since.TotalSeconds:f6} although there is room");
        }
        _hadCapacity = hasCapacity;
        var stall = world.Plan.StallTimeout;
        if (stall != Timeout.InfiniteTimeSpan && world.Now - (_since > _reportedAt ? _since : _reportedAt) > stall + Slack)
        {
            world.Fail(
                "ST-6", $"{owner.PendingWrites} writes of p{owner.Index} wait while it is online, and nothing has moved "
                + $"since t={_since.TotalSeconds:f6}");
        }
    }

    private bool HasCapacity(IReadOnlyList<ChannelInfo> channels)
    {
        ChannelInfo[] idle = [.. channels.Where(
            channel => world.Consumers.Any(consumer => consumer.HasAll(owner, channels, channel)))];
        return idle.Length > 0 && (idle.Length == channels.Count
            || (world.Plan.Policy != LagPolicy.SlowProducer && idle.Any(static channel => channel.Criteria.MatchesAll)));
    }

    private readonly record struct State(long Accepted, int Breaks, int Connected, long Datums);
}
