using Microsoft.Extensions.Logging;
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

    internal NodeEventLog Events { get; } = new();

    /// <summary>
    /// The configuration errors (network key, peer name or node identity) that currently prevent this node from communicating with other
    /// nodes.
    /// </summary>
    internal ContactFaults Faults { get; }

    /// <summary>The conditions that this node's modules report to the health evaluation.</summary>
    internal FindingSources Findings { get; } = new();

    /// <summary>
    /// The log level for messages about waiting for other replicas. Short waits are normal, so the level is lowered to Information if the
    /// background health evaluation, which warns about long waits, is enabled.
    /// </summary>
    internal LogLevel WaitingLogLevel { get; set; } = LogLevel.Warning;

    /// <summary>Called on any thread when a connection opens for gossip, a stream or a group. Must not block or throw.</summary>
    internal Action<PeerId>? ActivePeerConnected { get; set; }

    /// <summary>Called on any thread when a member of a group has sent its name in a handshake. Must not block or throw.</summary>
    internal Action<PeerId, string>? PeerNameReceived { get; set; }

    /// <summary>Whether this node is shutting down gracefully. Set before <see cref="Termination"/> is cancelled.</summary>
    internal bool IsGracefulShutdown { get; set; }

    internal void RecordEvent(NodeEvent item) => Events.Add(item with { At = Now });

    /// <summary>Records the current path to a peer. The event history ignores an unchanged path.</summary>
    internal void RecordPath(PeerId peer, TransportAddress path) =>
        RecordEvent(new NodeEvent(path is TransportAddress.Relay ? NodeEventKind.Relayed : NodeEventKind.Direct, peer) { Text = path.ToString() });

    /// <summary>Returns the peers that have a connection for gossip, a stream or a group, ordered by id.</summary>
    internal IReadOnlyList<PeerId> GetActivePeers()
    {
        lock (_lock)
            return _connections.FindPeers(IsCoreProtocol);
    }

    private static bool IsCoreProtocol(ITransportConnection connection) => connection.Alpn is var alpn
        && (alpn == WireProtocol.Announce.Alpn || alpn == WireProtocol.Streams.Alpn
            || alpn == WireProtocol.Groups.Alpn || alpn == WireProtocol.SharedGroups.Alpn);

    private void RecordOpened(ITransportConnection connection)
    {
        // "Back" means that the peer is reachable again. The event history ignores it unless the peer had timed out ("Silent") or expired.
        RecordEvent(new NodeEvent(NodeEventKind.Back, connection.RemoteId));
        if (!IsCoreProtocol(connection))
            return;
        RecordPath(connection.RemoteId, connection.RemoteAddress);
        ActivePeerConnected?.Invoke(connection.RemoteId);
    }

    private void RecordClosed(ITransportConnection connection)
    {
        // The two transports are the same only if this node has no network key. With a key, KeyedTransport reports the fault.
        if (AuthenticatedTransport == Endpoint && connection.CloseInfo?.RemoteCode == CloseCode.WrongKey)
            Faults.Report(new ContactFault(ContactFaultKind.KeyRequired, connection.RemoteAddress.ToString()) { Peer = connection.RemoteId });
        // A peer without a round-trip time has no other open connection.
        if (connection.CloseInfo?.Kind == TransportCloseKind.TimedOut && TryGetRtt(connection.RemoteId) is null)
            RecordEvent(new NodeEvent(NodeEventKind.Silent, connection.RemoteId));
    }
}
