using System.Net;

namespace Mosaik.Quic.Driver;

/// <summary>
/// Manages side sockets. A side socket is used instead of the endpoint's shared socket for one remote address, because the local NAT
/// forwards that address's packets only to the side socket's port. Connections are unaware of side sockets. The caller must hold the
/// <see cref="DriverLock"/>.
/// </summary>
internal sealed class SideSockets
{
    /// <summary>The maximum number of side sockets, each of which needs a thread and buffers.</summary>
    public const int MaxCount = 64;

    /// <summary>
    /// A socket is closed after receiving nothing for this long. By then, its connections have timed out and its NAT mapping has expired.
    /// </summary>
    public static readonly TimeSpan IdleTimeout = TimeSpan.FromSeconds(40);

    private readonly Dictionary<IPEndPoint, EndpointSocket> _byRemote = [];

    /// <summary>When <see cref="CloseIdle"/> is due; <see cref="TimeSpan.MaxValue"/> if never.</summary>
    public TimeSpan NextTimeout { get; private set; } = TimeSpan.MaxValue;

    public IDatagramSocket? Find(IPEndPoint remote) => _byRemote.Count > 0 && _byRemote.TryGetValue(remote, out var entry) ? entry.Socket : null;

    public bool CanAdd(IPEndPoint remote) => _byRemote.Count < MaxCount || _byRemote.ContainsKey(remote);

    /// <summary>Adds and starts a socket, replacing any previous socket for the address.</summary>
    public void Add(TimeSpan now, IPEndPoint remote, EndpointSocket entry)
    {
        _byRemote.GetValueOrDefault(remote)?.Socket.Dispose();
        (_byRemote[remote], entry.LastReceivedAt) = (entry, now);
        CloseIdle(now);
        entry.Socket.Start(entry);
    }

    public void CloseIdle(TimeSpan now) => Close(entry => now - entry.LastReceivedAt >= IdleTimeout);

    public void Close(Func<EndpointSocket, bool> predicate)
    {
        foreach (var (remote, entry) in _byRemote.Where(pair => predicate(pair.Value)).ToArray())
        {
            _byRemote.Remove(remote);
            entry.Socket.Dispose();
        }

        NextTimeout = _byRemote.Count == 0 ? TimeSpan.MaxValue : _byRemote.Values.Min(static entry => entry.LastReceivedAt) + IdleTimeout;
    }
}
