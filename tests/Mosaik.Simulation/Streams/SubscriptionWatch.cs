using Mosaik.Networking;
using Mosaik.Primitives;
using Mosaik.Streams;

namespace Mosaik.Simulation.Streams;

/// <summary>
/// Polls the subscriptions of one producer to check their authorization, number and close reasons, and that none outlives the producer's
/// process.
/// </summary>
internal sealed class SubscriptionWatch(StreamsWorld world, ProducerNode owner)
{
    /// <summary>Revocation must take effect within one second (ST-5), plus one polling interval.</summary>
    private static readonly TimeSpan RevocationLimit = TimeSpan.FromSeconds(1.3);

    /// <summary>Even a busy consumer must reconnect to a restarted producer immediately.</summary>
    private static readonly TimeSpan RestartLimit = TimeSpan.FromSeconds(3);

    /// <summary>The longest retry delay in the first minute after a rejection for capacity, plus a handshake.</summary>
    private static readonly TimeSpan RefillLimit = TimeSpan.FromSeconds(1.875 + 1);

    /// <summary>
    /// A consumer whose entry has changed retries within 0.25 s, and again after 5 s if the producer did not have that entry yet (each ±
    /// 20%).
    /// </summary>
    private static readonly TimeSpan TriggerLimit = TimeSpan.FromSeconds(0.25 + 6 + 1);

    private readonly Dictionary<ChannelInfo, TimeSpan> _channels = []; // since when each is connected
    private readonly Dictionary<ChannelInfo, TimeSpan> _notAllowedSince = [];
    private readonly Dictionary<ConsumerNode, TimeSpan> _outdatedSince = [];
    private readonly Dictionary<ConsumerNode, TimeSpan> _waitingSince = [];
    private readonly Dictionary<ConsumerNode, TimeSpan> _authorizedSince = [];

    /// <summary>Tracks a channel, which may close before the next poll.</summary>
    public void Track(ChannelInfo channel) => _channels.TryAdd(channel, world.Now - (channel.Uptime ?? TimeSpan.Zero));

    /// <summary>Called a few times per second.</summary>
    public void Check()
    {
        CheckCloseReasons();
        foreach (var consumer in world.Consumers)
        {
            FailIfPersists(
                _outdatedSince, consumer, consumer.IsOutdated(owner), RestartLimit, "ST-9",
                $"c{consumer.Index} stays connected with a process of p{owner.Index} that is no more");
        }

        if (owner is not { Offered: { } producer, Network: { } node })
        {
            _notAllowedSince.Clear();
            _waitingSince.Clear();
            _authorizedSince.Clear();
            return;
        }

        var channels = producer.Consumers;
        if (channels.Count > world.Plan.MaxConsumers)
            world.Fail("ST-5", $"p{owner.Index} has {channels.Count} consumers, more than {world.Plan.MaxConsumers}");
        foreach (var channel in channels)
        {
            Track(channel);
            FailIfPersists(
                _notAllowedSince, channel, IsAuthorized(node, channel.ConsumerId) == false, RevocationLimit, "ST-5",
                $"p{owner.Index} goes on with c{world.ConsumerOf(channel).Index}, which it does not accept any more");
        }

        foreach (var consumer in world.Consumers)
        {
            var isUnsubscribed = IsUnsubscribed(consumer, channels);
            FailIfPersists(
                _waitingSince, consumer, isUnsubscribed && !world.Plan.HasAccessRule && channels.Count < world.Plan.MaxConsumers,
                RefillLimit, "ST-9", $"p{owner.Index} has a place, and c{consumer.Index} does not take it");
            FailIfPersists(
                _authorizedSince, consumer,
                isUnsubscribed && world.Plan.MaxConsumers == int.MaxValue && IsAuthorized(node, consumer.Id) == true,
                TriggerLimit, "ST-9", $"p{owner.Index} would accept c{consumer.Index} again, which does not ask");
        }
    }

    private void CheckCloseReasons()
    {
        foreach (var (channel, since) in _channels)
        {
            if (channel.CloseReason == CloseCode.TooSlow && world.Plan.Policy == LagPolicy.Skip)
            {
                world.Fail(
                    "ST-7", $"p{owner.Index} has ended {channel} as too slow, where those who lag miss datums instead");
            }

            // A backlog always holds two messages of any size, so only a third can overflow it.
            if (channel.CloseReason == CloseCode.TooSlow && channel.Datums + channel.Dropped < 3 && !MayHaveStalled(channel, since))
                world.Fail("ST-7", $"p{owner.Index} has ended {channel} as too slow after {channel.Datums + channel.Dropped} datums");
            if (channel.State == ChannelState.Terminated)
                _channels.Remove(channel);
        }
    }

    /// <summary>
    /// Whether a stall timeout could explain the close. A new unfiltered consumer unblocks the senders, so it cannot stall before it has
    /// been connected for the timeout.
    /// </summary>
    private bool MayHaveStalled(ChannelInfo channel, TimeSpan since) => world.Plan.StallTimeout != Timeout.InfiniteTimeSpan
        && (!channel.Criteria.MatchesAll || world.Plan.Policy != LagPolicy.Disconnect || world.Now - since > world.Plan.StallTimeout * 0.9);

    /// <summary>
    /// Whether both sides consider a consumer unsubscribed. Applies only to plans in which the cause must be a rejection or the loss of a
    /// healthy connection.
    /// </summary>
    private bool IsUnsubscribed(ConsumerNode consumer, IReadOnlyList<ChannelInfo> channels) =>
        world.Plan is { IsGentle: true, Policy: LagPolicy.Skip }
        && consumer.Knows(owner) && !consumer.IsConnectedTo(owner)
        && !channels.Any(channel => channel.ConsumerId == consumer.Id);

    /// <summary>Whether a peer is authorized according to the producer's catalog; null if the peer is unknown.</summary>
    private bool? IsAuthorized(Network node, PeerId id) =>
        node.Discovery.Catalog.GetKnown(id) is { } peer ? world.Credentials.Authorizes(peer.Entry, world.Plan) : null;

    private void FailIfPersists<TKey>(
        Dictionary<TKey, TimeSpan> since, TKey key, bool condition, TimeSpan limit, string invariant, string what)
        where TKey : notnull
    {
        if (!condition)
            since.Remove(key);
        else if (!since.TryAdd(key, world.Now) && world.Now - since[key] > limit)
            world.Fail(invariant, what);
    }
}
