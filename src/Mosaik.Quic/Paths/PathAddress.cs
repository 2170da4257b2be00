using System.Net;
using System.Runtime.InteropServices;

namespace Mosaik.Quic.Paths;

/// <summary>The remote address of a path, and the local address and socket to send from.</summary>
/// <remarks>
/// Equality compares only the remote address. <see cref="IsSamePath"/> also compares the local address and socket, if they are known. A
/// server needs that comparison to detect that a client has migrated to another of the server's addresses. IPv4-mapped addresses are
/// normalized to IPv4, which is the only operation that allocates. The remote address may be a virtual address that only the socket
/// implementation can resolve.
/// </remarks>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct PathAddress : IEquatable<PathAddress>
{
    public PathAddress(IPEndPoint remote, IPAddress? local = null, int dedicatedSocketId = 0)
    {
        ArgumentNullException.ThrowIfNull(remote);
        Remote = remote.Address.IsIPv4MappedToIPv6 ? new IPEndPoint(remote.Address.MapToIPv4(), remote.Port) : remote;
        Local = local is { IsIPv4MappedToIPv6: true } ? local.MapToIPv4() : local;
        DedicatedSocketId = dedicatedSocketId;
    }

    /// <summary>The peer's address and port.</summary>
    public IPEndPoint Remote { get; }

    /// <summary>Our address, or null if it is not known.</summary>
    public IPAddress? Local { get; }

    /// <summary>
    /// The id of a socket dedicated to one outgoing connection, or 0 for a shared socket. A dedicated socket accepts no incoming
    /// connections, because it is closed together with the outgoing connection.
    /// </summary>
    public int DedicatedSocketId { get; }

    /// <summary>The 1-based index of the endpoint's shared socket; 0 if unknown.</summary>
    public int SharedSocketId { get; init; }

    /// <summary>
    /// Whether the paths are equal when the remote port is ignored. A port-only change usually indicates NAT rebinding, which does not
    /// change the route (RFC 9000 §9.4).
    /// </summary>
    public bool HasSameHost(in PathAddress other) => Remote.Address.Equals(other.Remote.Address) && HasSameLocal(other);

    /// <summary>Whether the remote addresses match, and also the local address and socket where both are known.</summary>
    public bool IsSamePath(in PathAddress other) => Equals(other) && HasSameLocal(other);

    public bool Equals(PathAddress other) =>
        ReferenceEquals(Remote, other.Remote)
        || (Remote is not null && other.Remote is not null
            && Remote.Port == other.Remote.Port && Remote.Address.Equals(other.Remote.Address));

    public override int GetHashCode() => Remote?.GetHashCode() ?? 0;

    public override string ToString() => Remote?.ToString() ?? "none";

    private bool HasSameLocal(in PathAddress other) =>
        (Local is null || other.Local is null || Local.Equals(other.Local))
        && (SharedSocketId == 0 || other.SharedSocketId == 0 || SharedSocketId == other.SharedSocketId);
}
