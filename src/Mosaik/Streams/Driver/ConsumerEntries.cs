using Mosaik.Discovery;
using Mosaik.Discovery.Driver;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Streams.Driver;

/// <summary>Keeps what the conditions of a producer know of its consumers' nodes up to date. Thread-safe.</summary>
/// <param name="context">Of the node.</param>
/// <param name="channels">Of the producer.</param>
/// <param name="signal">Set when <see cref="Renew"/> has something to do.</param>
internal sealed class ConsumerEntries(StreamContext context, ChannelSet channels, Signal signal) : IDisposable
{
    private readonly Lock _lock = new();
    private readonly PeerFollower _follower = context.Discovery.FollowPeers(signal);
    private readonly Dictionary<PeerId, ChannelInfo[]> _channelsOf = [];

    /// <summary>Follows the consumer of a channel.</summary>
    public void Add(ChannelInfo channel)
    {
        var peer = channel.ConsumerId;
        lock (_lock)
        {
            _channelsOf[peer] = [.. _channelsOf.GetValueOrDefault(peer, []), channel];
            _follower.Follow(peer);
        }

        if (context.Find(peer) is { } known)
            channels.Renew(channel, known.Entry); // it may have come since the handshake
    }

    /// <summary>The channel has ended.</summary>
    public void Remove(ChannelInfo channel)
    {
        var peer = channel.ConsumerId;
        lock (_lock)
        {
            if (Array.FindAll(_channelsOf.GetValueOrDefault(peer, []), c => c != channel) is [_, ..] others)
                _channelsOf[peer] = others;
            else if (_channelsOf.Remove(peer))
                _follower.Unfollow(peer);
        }
    }

    /// <summary>Hands the entries that have come to the conditions. One caller at a time.</summary>
    public void Renew()
    {
        while (_follower.TryTake(out var news))
        {
            if (news.Entry is not { } entry)
                continue;
            foreach (var channel in ChannelsOf(entry))
                channels.Renew(channel, entry);
        }
    }

    /// <inheritdoc/>
    public void Dispose() => _follower.Dispose();

    private ChannelInfo[] ChannelsOf(PeerEntry entry)
    {
        lock (_lock)
            return _channelsOf.GetValueOrDefault(entry.Id, []);
    }
}
