using Mosaik.Networking.Driver;
using Mosaik.Networking.Transport;
using Mosaik.Primitives;

namespace Mosaik.Networking;

/// <content>This node's addresses, and its paths to peers.</content>
public sealed partial class LocalNode
{
    private bool _awaitsRelay;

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
            return _connections.PathOf(peer) ?? _addressBook.LastPath(peer, now);
    }

    /// <summary>Keeps the node offline until it has a relay or <see cref="StopWaitingForRelay"/> is called.</summary>
    internal void WaitForRelay() => _awaitsRelay = true;

    /// <summary>Lets the node come online without a relay, provided that it has another address.</summary>
    /// <returns>True if the node was still waiting for a relay.</returns>
    internal bool StopWaitingForRelay()
    {
        lock (_lock)
        {
            var wasWaiting = _awaitsRelay;
            _awaitsRelay = false;
            UpdateOnlineState();
            return wasWaiting;
        }
    }

    private void StartReverseDial(PeerId peer)
    {
        _tasks.Start(() => _reverseDialer.RunAsync(peer, HasRelayedInbound, () => ResolveKnown(peer), _context.Termination));

        bool HasRelayedInbound()
        {
            lock (_lock)
                return _connections.HasRelayedInbound(peer);
        }
    }

    private bool IsConnectedWith(PeerId peer)
    {
        lock (_lock)
            return _connections.PathOf(peer) is not null;
    }

    private IReadOnlyList<(PeerId Peer, TransportAddress.Ip At)> DirectPeers()
    {
        lock (_lock)
            return _connections.GetDirectPeers();
    }

    /// <summary>
    /// Updates whether the node is online. Once the node has had a relay, it never waits for a relay again. The caller must hold the lock.
    /// </summary>
    private void UpdateOnlineState()
    {
        _awaitsRelay &= !_address.Relays.Any();
        if (_installed && !_leaving)
            _online.Set(_address.Addresses.Length > 0 && !_awaitsRelay);
    }

    /// <summary>Records the path that a connection migrated to, so that later connections try it first.</summary>
    private void OnPathMigrated(PeerId peer, TransportAddress to) => UpdateAddresses((book, now) =>
    {
        book.OnConnected(peer, to, isDialler: true, now);
        book.OnDisconnected(peer, to, isDialler: true, now);
    });

    private void OnLocalAddressesChanged(object? sender, EventArgs e)
    {
        EndpointAddress address;
        HedgedDial[] pendingDials = [];
        lock (_lock)
        {
            address = BuildAddress();
            if (address.Equals(_address))
                return;
            var endPointsChanged = !address.EndPoints.SequenceEqual(_address.EndPoints);
            _address = address;
            if (endPointsChanged)
            {
                _dialThrottle.OnAddressChanged();
                pendingDials = [.. _pendingDials];
            }

            UpdateOnlineState();
        }

        NetworkLog.AddressesChanged(_context.Logger, string.Join(", ", address.Addresses));
        foreach (var dial in pendingDials)
            dial.OnAddressChanged();
        AddressChanged?.Invoke(address);
    }

    private EndpointAddress BuildAddress()
    {
        var external = (Endpoint as QuicTransport)?.ExternalAddresses ?? [];
        IEnumerable<TransportAddress> addresses = external.Concat(Endpoint.LocalAddresses).Select(static e => new TransportAddress.Ip(e));
        return EndpointAddress.Publishable(Id, Endpoint.HomeRelay is { } relay ? addresses.Prepend(relay) : addresses, _loopbackOnly);
    }
}
