using Mosaik.Diagnostics;
using Mosaik.Networking.Protocol;
using Mosaik.Networking.Transport;
using Mosaik.Primitives;

namespace Mosaik.Networking;

/// <content>The events and state that this node reports to monitoring tools.</content>
public sealed partial class LocalNode
{
    /// <summary>The display name of this node: <c>NetworkOptions.Name</c> if it is set, otherwise the host name.</summary>
    public string Name { get; internal init; } = "";

    /// <summary>The node's recent events.</summary>
    internal NodeEventLog Chronicle { get; } = new();

    /// <summary>The key, peer name and identity errors that currently prevent this node from working with other nodes.</summary>
    internal ContactFaults Faults { get; }

    /// <summary>Called on any thread when a connection opens for gossip, a stream or a group. Must not block or throw.</summary>
    internal Action<PeerId>? PartnerMet { get; set; }

    /// <summary>Whether this node is shutting down gracefully. Set before <see cref="Termination"/> is cancelled.</summary>
    internal bool SaysGoodbye { get; set; }

    /// <summary>Records an event with the current time.</summary>
    internal void Note(NodeEvent item) => Chronicle.Add(item with { At = Now });

    /// <summary>Records the current path to a peer. The event history ignores an unchanged path.</summary>
    internal void NotePath(PeerId peer, TransportAddress path) =>
        Note(new NodeEvent(path is TransportAddress.Relay ? NodeEventKind.Relayed : NodeEventKind.Direct, peer) { Text = path.ToString() });

    /// <summary>Returns the peers that have a connection for gossip, a stream or a group, ordered by id.</summary>
    internal IReadOnlyList<PeerId> Partners()
    {
        lock (_lock)
            return _live.PeersWith(IsForWork);
    }

    private static bool IsForWork(ITransportConnection connection) => connection.Alpn is var alpn
        && (alpn == WireProtocol.Announce.Alpn || alpn == WireProtocol.Streams.Alpn
            || alpn == WireProtocol.Groups.Alpn || alpn == WireProtocol.SharedGroups.Alpn);

    private void NoteOpened(ITransportConnection connection)
    {
        Note(new NodeEvent(NodeEventKind.Back, connection.RemoteId));
        if (!IsForWork(connection))
            return;
        NotePath(connection.RemoteId, connection.RemoteAddress);
        PartnerMet?.Invoke(connection.RemoteId);
    }

    private void NoteClosed(ITransportConnection connection)
    {
        if (Guarded == Endpoint && connection.CloseInfo?.RemoteCode == CloseCode.WrongKey) // with a key, KeyedTransport reports it
            Faults.Report(new ContactFault(ContactFaultKind.KeyRequired, connection.RemoteAddress.ToString()) { Peer = connection.RemoteId });
        if (connection.CloseInfo?.Kind == TransportCloseKind.TimedOut && TryGetRtt(connection.RemoteId) is null)
            Note(new NodeEvent(NodeEventKind.Silent, connection.RemoteId));
    }
}
