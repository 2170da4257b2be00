using System.Net;

namespace Mosaik.Quic.Driver;

/// <summary>
/// Sockets that each take the place of the endpoint's own for one remote address: a router lets that address in at this port and at no
/// other. Connections know nothing of them. Belongs to the owner of the turn.
/// </summary>
internal sealed class SideSockets
{
    /// <summary>At a time: each has a thread and buffers.</summary>
    public const int MaxCount = 64;

    /// <summary>One that has received nothing for so long has no connection any more, and the router has forgotten it.</summary>
    public static readonly TimeSpan Lifetime = TimeSpan.FromSeconds(40);

    private readonly Dictionary<IPEndPoint, EndpointSocket> _byRemote = [];

    /// <summary>When <see cref="CloseSilent"/> is due; <see cref="TimeSpan.MaxValue"/> if never.</summary>
    public TimeSpan NextTimeout { get; private set; } = TimeSpan.MaxValue;

    /// <summary>The one for an address; null if there is none.</summary>
    public IDatagramSocket? For(IPEndPoint remote) => _byRemote.Count > 0 && _byRemote.TryGetValue(remote, out var entry) ? entry.Socket : null;

    /// <summary>Whether there is room for one for this address.</summary>
    public bool HasRoomFor(IPEndPoint remote) => _byRemote.Count < MaxCount || _byRemote.ContainsKey(remote);

    /// <summary>Takes one, instead of the one that the address had.</summary>
    public void Add(TimeSpan now, IPEndPoint remote, EndpointSocket entry)
    {
        _byRemote.GetValueOrDefault(remote)?.Socket.Dispose();
        (_byRemote[remote], entry.HeardAt) = (entry, now);
        CloseSilent(now);
        entry.Socket.Start(entry);
    }

    /// <summary>Closes those that have had their time.</summary>
    public void CloseSilent(TimeSpan now) => Close(entry => now - entry.HeardAt >= Lifetime);

    /// <summary>Closes these.</summary>
    public void Close(Func<EndpointSocket, bool> isMeant)
    {
        foreach (var (remote, entry) in _byRemote.Where(each => isMeant(each.Value)).ToArray())
        {
            _byRemote.Remove(remote);
            entry.Socket.Dispose();
        }

        NextTimeout = _byRemote.Count == 0 ? TimeSpan.MaxValue : _byRemote.Values.Min(static entry => entry.HeardAt) + Lifetime;
    }
}
