using Mosaik.Networking.Driver;
using Mosaik.Networking.Transport;
using Mosaik.Primitives;

namespace Mosaik.Networking;

/// <content>This node's addresses, and its paths to peers.</content>
public sealed partial class LocalNode
{
    internal const string NoAddressReason = "The node has no address at which other nodes can reach it.";

    // Relays, routers and the host report changes on their own threads. Without this lock, an older address could be published last.
    private readonly Lock _addressChangeLock = new();
    private bool _hasAddressChanged;
    private bool _isWaitingForRelay;

    /// <summary>
    /// Called on any thread after <see cref="Address"/> changes. Must not block or throw. If the address has already changed, a new callback is
    /// called at once, because its owner may have read the address before that change.
    /// </summary>
    internal Action<EndpointAddress>? AddressChanged
    {
        get;
        set
        {
            using var inOrder = _addressChangeLock.EnterScope();
            field = value;
            if (_hasAddressChanged)
                value?.Invoke(Address);
        }
    }

    /// <summary>
    /// Returns the network path that an open connection to the peer uses, or the most recently used path if no connection is open. A
    /// <see cref="TransportAddress.Relay"/> means that no direct path has been found so far.
    /// </summary>
    /// <param name="peer">The peer.</param>
    /// <returns>The peer's address or the relay in use, or null if there was no recent connection to the peer.</returns>
    public TransportAddress? PathTo(PeerId peer)
    {
        var now = Now;
        lock (_lock)
            return _connections.GetPath(peer) ?? _addressBook.GetLastPath(peer, now);
    }

    /// <summary>Keeps the node offline until it has a relay or <see cref="StopWaitingForRelay"/> is called.</summary>
    internal void StartWaitingForRelay() => _isWaitingForRelay = true;

    /// <summary>Lets the node come online without a relay, provided that it has another address.</summary>
    /// <returns>True if the node was still waiting for a relay.</returns>
    internal bool StopWaitingForRelay()
    {
        lock (_lock)
        {
            var wasWaiting = _isWaitingForRelay;
            _isWaitingForRelay = false;
            UpdateOnlineState();
            return wasWaiting;
        }
    }

    // Connects back to a peer that came through a relay, which opens this node's NAT for a direct path (hole punching).
    private void StartReverseDial(PeerId peer)
    {
        _tasks.Start(() => _reverseDialer.RunAsync(peer, HasRelayedInbound, () => GetKnownAddresses(peer), _context.Termination));

        bool HasRelayedInbound()
        {
            lock (_lock)
                return _connections.HasRelayedInbound(peer);
        }
    }

    private bool IsConnectedTo(PeerId peer)
    {
        lock (_lock)
            return _connections.GetPath(peer) is not null;
    }

    private IReadOnlyList<(PeerId Peer, TransportAddress.Ip At)> GetDirectPeers()
    {
        lock (_lock)
            return _connections.GetDirectPeers();
    }

    /// <summary>
    /// Updates whether the node is online. Once the node has had a relay, it never waits for a relay again. The caller must hold the lock.
    /// </summary>
    private void UpdateOnlineState()
    {
        if (_address.Relays.Any())
            _isWaitingForRelay = false;
        if (_areProtocolsRegistered && !_isLeaving)
            _onlineCondition.Set(_address.Addresses.Length > 0 && !_isWaitingForRelay);
    }

    /// <summary>
    /// Records the path that a connection migrated to, so that later connections try it first. The path is recorded as opened and
    /// immediately closed, because the connection's close is reported only for its original path.
    /// </summary>
    private void OnPathMigrated(PeerId peer, TransportAddress newPath) => UpdateAddresses((book, now) =>
    {
        book.OnConnected(peer, newPath, isOutbound: true, now);
        book.OnDisconnected(peer, newPath, isOutbound: true, now);
    });

    private void OnLocalAddressesChanged(object? sender, EventArgs e)
    {
        using var inOrder = _addressChangeLock.EnterScope();
        EndpointAddress address;
        HedgedDial[] pendingDials = [];
        lock (_lock)
        {
            address = BuildAddress();
            if (address.Equals(_address))
                return;
            var endPointsChanged = !address.EndPoints.SequenceEqual(_address.EndPoints);
            (_address, _hasAddressChanged) = (address, true);
            if (endPointsChanged)
            {
                _dialThrottle.OnLocalAddressChanged();
                pendingDials = [.. _pendingDials.Keys];
                foreach (var silent in _silentPeers.Values)
                    silent.Retry(Now);
            }

            UpdateOnlineState();
        }

        NetworkLog.AddressesChanged(_context.Logger, string.Join(", ", address.Addresses));
        foreach (var dial in pendingDials)
            dial.OnLocalAddressChanged();
        AddressChanged?.Invoke(address);
    }

    private EndpointAddress BuildAddress()
    {
        var externalAddresses = (Endpoint as QuicTransport)?.ExternalAddresses ?? [];
        IEnumerable<TransportAddress> addresses = externalAddresses.Concat(Endpoint.LocalAddresses).Select(static e => new TransportAddress.Ip(e));
        return EndpointAddress.CreatePublishable(Id, Endpoint.HomeRelay is { } relay ? addresses.Prepend(relay) : addresses, _isLoopbackOnly);
    }
}
