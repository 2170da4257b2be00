using Mosaik.Discovery.Gossip.Protocol;
using Mosaik.Primitives;

namespace Mosaik.Discovery.Gossip.Driver;

// This part of the driver performs the actions (effects) that the GossipCore state machine requests.
internal sealed partial class GossipDriver
{
    /// <summary>A connection is closed after this many payloads that do not match their message id.</summary>
    private const int MaxBadIds = 16;

    private readonly Queue<PeerId> _disconnected = new();
    private GossipConnection? _current;
    private GossipMessage? _lastEncoded;
    private byte[] _lastFrame = [];

    /// <summary>Passes one input to the core, then performs the resulting effects.</summary>
    private void Run(Action<GossipCore, TimeSpan> step)
    {
        step(_core, Now);
        DrainEffects();
    }

    /// <summary>
    /// Performs the core's pending effects. If an effect reveals that a peer is unreachable, notifies the core and performs the resulting
    /// effects too.
    /// </summary>
    private void DrainEffects()
    {
        ApplyEffects();
        while (_disconnected.TryDequeue(out var peer))
        {
            _core.OnPeerDisconnected(peer);
            ApplyEffects();
        }

        _lastEncoded = null;
    }

    private void OnReceived(GossipConnection connection, TopicId topic, GossipMessage message)
    {
        // A lingering connection is no longer needed and closes when it has been idle. Broadcasts do not reset its idle timer: their sender
        // may wrongly consider this node a neighbor, and closing the connection corrects that.
        var now = Now;
        if (!message.IsBroadcastLayer || connection.CurrentUse != GossipConnection.Use.Lingering)
            connection.LastActivity = now;
        _current = connection;
        _core.Receive(connection.Peer, topic, message, now);
        DrainEffects();
        _current = null;
    }

    private void OnTimer(GossipEffect.Schedule due)
    {
        _core.OnTimer(due.Topic, due.Timer, Now);
        DrainEffects();
    }

    private void ApplyEffects()
    {
        foreach (var effect in _core.Effects)
        {
            switch (effect)
            {
                case GossipEffect.Send send:
                    Send(send.Peer, send.Topic, send.Message);
                    break;
                case GossipEffect.Emit emit:
                    Emit(emit.Topic, emit.Event);
                    break;
                case GossipEffect.Schedule schedule:
                    _timers.Set(Now + schedule.Delay, schedule);
                    break;
                case GossipEffect.DisconnectPeer disconnect:
                    ReleasePeer(disconnect.Peer);
                    break;
                case GossipEffect.PeerDataSeen seen:
                    OnPeerData(seen.Peer, seen.Data);
                    break;
                case GossipEffect.Refuse refuse:
                    OnRefused(refuse.Reason);
                    break;
            }
        }

        _core.Effects.Clear();
    }

    private void OnPeerData(PeerId peer, PeerData data)
    {
        if (!PeerDataCodec.TryDecode(data, out var addresses))
            _context.Metrics.OnDropped("bad-peer-data");
        else if (addresses.Count > 0)
            _context.AddressesSeen(peer, addresses);
    }

    private void OnRefused(GossipFault reason)
    {
        _context.Metrics.OnDropped(reason == GossipFault.BadId ? "bad-id" : "bad-peer-data");
        if (reason == GossipFault.BadId && _current is { } connection && ++connection.BadIds == MaxBadIds)
            connection.AbortForViolation("the peer sent payloads that do not match their message ids");
    }

    /// <summary>Encodes a message, reusing the frame if the same message goes to several peers in a row.</summary>
    private byte[] Encode(GossipMessage message)
    {
        if (!ReferenceEquals(message, _lastEncoded))
        {
            _lastFrame = GossipCodec.Encode(message);
            _lastEncoded = message;
        }

        return _lastFrame;
    }
}
