using Mosaik.Discovery.Gossip.Protocol;
using Mosaik.Primitives;

namespace Mosaik.Discovery.Gossip.Driver;

// This part of the driver performs the actions (effects) that the GossipCore state machine requests.
internal sealed partial class GossipDriver
{
    /// <summary>A connection is closed after this many payloads that do not match their message id.</summary>
    private const int MaxInvalidMessageIds = 16;

    private readonly Queue<PeerId> _disconnectsToReport = new();
    private GossipConnection? _receivingConnection; // set while the core handles a message, so that a rejection counts against that connection
    private GossipMessage? _lastEncodedMessage;
    private byte[] _lastFrame = [];

    /// <summary>Passes one input to the core, then performs the resulting effects.</summary>
    private void RunCoreStep(Action<GossipCore, TimeSpan> step)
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
        while (_disconnectsToReport.TryDequeue(out var peer))
        {
            _core.OnPeerDisconnected(peer);
            ApplyEffects();
        }

        _lastEncodedMessage = null;
    }

    private void OnReceived(GossipConnection connection, TopicId topic, GossipMessage message)
    {
        // A lingering connection is no longer needed and closes when it has been idle. Broadcasts do not reset its idle timer: their sender
        // may wrongly consider this node a neighbor, and closing the connection corrects that.
        var now = Now;
        if (!message.IsBroadcastLayer || connection.CurrentUse != GossipConnection.Use.Lingering)
            connection.LastActivityAt = now;
        _receivingConnection = connection;
        _core.Receive(connection.Peer, topic, message, now);
        DrainEffects();
        _receivingConnection = null;
    }

    private void OnTimer(GossipEffect.Schedule schedule)
    {
        _core.OnTimer(schedule.Topic, schedule.Timer, Now);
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
                case GossipEffect.RecordPeerData peerData:
                    OnPeerData(peerData.Peer, peerData.Data);
                    break;
                case GossipEffect.ReportRejection rejection:
                    OnMessageRejected(rejection.Reason);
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
            _context.OnAddressesLearned(peer, addresses);
    }

    private void OnMessageRejected(GossipFault reason)
    {
        _context.Metrics.OnDropped(reason == GossipFault.BadId ? "bad-id" : "bad-peer-data");
        if (reason != GossipFault.BadId || _receivingConnection is not { } connection)
            return;
        connection.InvalidMessageIdCount++;
        if (connection.InvalidMessageIdCount == MaxInvalidMessageIds)
            connection.AbortForViolation("the peer sent payloads that do not match their message ids");
    }

    /// <summary>Encodes a message, reusing the frame if the same message goes to several peers in a row.</summary>
    private byte[] Encode(GossipMessage message)
    {
        if (!ReferenceEquals(message, _lastEncodedMessage))
        {
            _lastFrame = GossipCodec.Encode(message);
            _lastEncodedMessage = message;
        }

        return _lastFrame;
    }
}
