using Mosaik.Discovery;
using Mosaik.Discovery.Driver;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Streams.Driver;

/// <summary>
/// Keeps a producer's view of its consumers current. A channel is one consumer's subscription, and caches the consumer's peer entry (its gossiped
/// tags and addresses). This class copies entry updates into the channels, because the application's conditions read them there. Thread-safe.
/// </summary>
/// <param name="context">The node's stream context.</param>
/// <param name="channels">The producer's channels.</param>
/// <param name="signal">Signaled when <see cref="ApplyUpdates"/> has updates to apply.</param>
internal sealed class ConsumerEntryTracker(StreamContext context, ChannelSet channels, Signal signal) : IDisposable
{
    private readonly Lock _lock = new();
    private readonly PeerUpdateSubscription _peerFeed = context.Discovery.CreatePeerSubscription(signal);
    private readonly Dictionary<PeerId, ChannelInfo[]> _channelsByPeer = [];

    /// <summary>Starts tracking the peer entry of a channel's consumer.</summary>
    public void Add(ChannelInfo channel)
    {
        var peer = channel.ConsumerId;
        lock (_lock)
        {
            _channelsByPeer[peer] = [.. _channelsByPeer.GetValueOrDefault(peer, []), channel];
            _peerFeed.Subscribe(peer);
        }

        if (context.FindPeer(peer) is { } peerInfo)
            channels.UpdatePeer(channel, peerInfo.Entry); // the entry may have changed since the handshake
    }

    /// <summary>Stops tracking a terminated channel.</summary>
    public void Remove(ChannelInfo channel)
    {
        var peer = channel.ConsumerId;
        lock (_lock)
        {
            var remainingChannels = Array.FindAll(_channelsByPeer.GetValueOrDefault(peer, []), c => c != channel);
            if (remainingChannels.Length > 0)
                _channelsByPeer[peer] = remainingChannels;
            else if (_channelsByPeer.Remove(peer))
                _peerFeed.Unsubscribe(peer);
        }
    }

    /// <summary>Applies the pending peer entry updates to the channels. Calls must not overlap.</summary>
    public void ApplyUpdates()
    {
        while (_peerFeed.TryTake(out var update))
        {
            if (update.Entry is not { } entry)
                continue;
            foreach (var channel in GetChannels(entry))
                channels.UpdatePeer(channel, entry);
        }
    }

    public void Dispose() => _peerFeed.Dispose();

    private ChannelInfo[] GetChannels(PeerEntry entry)
    {
        lock (_lock)
            return _channelsByPeer.GetValueOrDefault(entry.Id, []);
    }
}
