using System.Net;
using System.Runtime.InteropServices;

namespace Mosaik.Quic.Paths;

/// <summary>The addresses of a path: where the peer is, and from which of our addresses to answer.</summary>
/// <remarks>
/// Two values are equal when their remote addresses are: that is who may send. Our side may be unknown; where both are known
/// they tell one path from another (<see cref="IsSamePath"/>), as when a client goes on to a second address of a server.
/// IPv4-mapped IPv6 addresses become IPv4. Neither construction from a canonical end point nor comparison allocates. An
/// address may be one that only the socket understands.
/// </remarks>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct PathAddress : IEquatable<PathAddress>
{
    /// <summary>The addresses of a datagram.</summary>
    public PathAddress(IPEndPoint remote, IPAddress? local = null, int dialSocket = 0)
    {
        ArgumentNullException.ThrowIfNull(remote);
        Remote = remote.Address.IsIPv4MappedToIPv6 ? new IPEndPoint(remote.Address.MapToIPv4(), remote.Port) : remote;
        Local = local is { IsIPv4MappedToIPv6: true } ? local.MapToIPv4() : local;
        DialSocket = dialSocket;
    }

    /// <summary>The peer's address and port.</summary>
    public IPEndPoint Remote { get; }

    /// <summary>Our address, or null if it is not known.</summary>
    public IPAddress? Local { get; }

    /// <summary>
    /// The number of our socket, if it is one that serves a single connection which we dialled; 0 for sockets of the
    /// endpoint. Nobody is accepted there, since the socket ends with its connection.
    /// </summary>
    public int DialSocket { get; }

    /// <summary>The number of our socket, from 1 on, if it is one of the endpoint's; 0 if it is not known.</summary>
    public int SharedSocket { get; init; }

    /// <summary>
    /// Whether only the port differs: mostly a NAT's doing, so the route is the same (RFC 9000 §9.4).
    /// </summary>
    public bool HasSameHost(in PathAddress other) => Remote.Address.Equals(other.Remote.Address) && HasSameLocal(other);

    /// <summary>Whether packets with these addresses take the same way, as far as is known.</summary>
    public bool IsSamePath(in PathAddress other) => Equals(other) && HasSameLocal(other);

    /// <inheritdoc/>
    public bool Equals(PathAddress other) =>
        ReferenceEquals(Remote, other.Remote)
        || (Remote is not null && other.Remote is not null
            && Remote.Port == other.Remote.Port && Remote.Address.Equals(other.Remote.Address));

    /// <inheritdoc/>
    public override int GetHashCode() => Remote?.GetHashCode() ?? 0;

    /// <inheritdoc/>
    public override string ToString() => Remote?.ToString() ?? "none";

    private bool HasSameLocal(in PathAddress other) =>
        (Local is null || other.Local is null || Local.Equals(other.Local))
        && (SharedSocket == 0 || other.SharedSocket == 0 || SharedSocket == other.SharedSocket);
}
