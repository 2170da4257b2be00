using Mosaik.Discovery;
using Mosaik.Discovery.Driver;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Streams.Driver;

/// <summary>
/// Propagates updates of the consumers' peer entries to a producer's channels, so that channel conditions evaluate current data.
/// Thread-safe.
/// </summary>
/// <param name="context">The node's stream context.</param>
/// <param name="channels">The producer's channels.</param>
/// <param name="signal">Signaled when <see cref="ApplyUpdates"/> has updates to apply.</param>
internal sealed class ConsumerEntries(StreamContext context, ChannelSet channels, Signal signal) : IDisposable
{
    private readonly Lock _lock = new();
    private readonly PeerFollower _follower = context.Discovery.FollowPeers(signal);
    private readonly Dictionary<PeerId, ChannelInfo[]> _channelsOf = [];

    /// <summary>Starts tracking the peer entry of a channel's consumer.</summary>
    public void Add(ChannelInfo channel)
    {
        var peer = channel.ConsumerId;
        lock (_lock)
        {
            _channelsOf[peer] = [.. _channelsOf.GetValueOrDefault(peer, []), channel];
            _follower.Follow(peer);
        }

        if (context.Find(peer) is { } known)
            channels.UpdatePeer(channel, known.Entry); // the entry may have changed since the handshake
    }

    /// <summary>Stops tracking a terminated channel.</summary>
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

    /// <summary>Applies the pending peer entry updates to the channels. Calls must not overlap.</summary>
    public void ApplyUpdates()
    {
        while (_follower.TryTake(out var update))
        {
            if (update.Entry is not { } entry)
                continue;
            foreach (var channel in ChannelsOf(entry))
                channels.UpdatePeer(channel, entry);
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
