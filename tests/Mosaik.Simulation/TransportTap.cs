using System.Net;
using Mosaik.Networking;
using Mosaik.Networking.Protocol;
using Mosaik.Networking.Transport;
using Mosaik.Primitives;

namespace Mosaik.Simulation;

/// <summary>A transport whose connections can be broken from outside.</summary>
/// <param name="inner">The transport.</param>
internal sealed class TransportTap(ITransport inner) : ITransport
{
    private readonly List<ITransportConnection> _dialled = [];

    public event EventHandler? LocalAddressesChanged
    {
        add => inner.LocalAddressesChanged += value;
        remove => inner.LocalAddressesChanged -= value;
    }

    public PeerId LocalId => inner.LocalId;

    public IReadOnlyList<IPEndPoint> LocalEndPoints => inner.LocalEndPoints;

    public IReadOnlyList<IPEndPoint> LocalAddresses => inner.LocalAddresses;

    /// <summary>Breaks the connections of one protocol that this node has dialled to a peer.</summary>
    public void Break(PeerId peer, string alpn)
    {
        foreach (var connection in _dialled.Where(c => c.RemoteId == peer && c.Alpn == alpn).ToArray())
            connection.Abort(CloseCode.UnexpectedClose, "");
    }

    /// <summary>Aborts the dedicated and shared bond connections that this node has opened to a peer.</summary>
    public void BreakBonds(PeerId peer)
    {
        Break(peer, WireProtocol.Groups.Alpn);
        Break(peer, WireProtocol.SharedGroups.Alpn);
    }

    /// <summary>Open connections of one protocol that this node has dialled.</summary>
    public IEnumerable<ITransportConnection> Open(string alpn) => _dialled.Where(c => c.Alpn == alpn && c.CloseInfo is null);

    public void SetAcceptedAlpn(IReadOnlyList<string> protocols) => inner.SetAcceptedAlpn(protocols);

    public ValueTask<ITransportConnection> ConnectAsync(
        PeerId peer, IReadOnlyList<TransportAddress> addresses, string alpn, CancellationToken cancellationToken = default) =>
        ConnectAnyAsync(peer, addresses, [alpn], cancellationToken);

    public async ValueTask<ITransportConnection> ConnectAnyAsync(
        PeerId peer, IReadOnlyList<TransportAddress> addresses, IReadOnlyList<string> protocols, CancellationToken cancellationToken = default)
    {
        var connection = await inner.ConnectAnyAsync(peer, addresses, protocols, cancellationToken);
        _dialled.RemoveAll(static c => c.CloseInfo is not null);
        _dialled.Add(connection);
        return connection;
    }

    public ValueTask<ITransportConnection> AcceptAsync(CancellationToken cancellationToken = default) =>
        inner.AcceptAsync(cancellationToken);

    public void Abort() => inner.Abort();

    public ValueTask DisposeAsync() => inner.DisposeAsync();
}
