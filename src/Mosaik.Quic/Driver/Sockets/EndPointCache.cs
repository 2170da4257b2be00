using System.Net;

namespace Mosaik.Quic.Driver.Sockets;

/// <summary>Converts native socket addresses to <see cref="IPEndPoint"/> objects without allocating for recent peers. Not thread-safe.</summary>
/// <remarks>
/// The cache is direct-mapped: a new address evicts the entry in its slot. A flood of spoofed sources therefore creates short-lived objects
/// but cannot grow the cache.
/// </remarks>
/// <param name="layout">The platform's socket address layout.</param>
internal sealed class EndPointCache(SocketAddressLayout layout)
{
    private const int SlotCount = 256;

    private readonly IPEndPoint?[] _slots = new IPEndPoint?[SlotCount];
    private IPAddress? _lastLocalAddress;

    /// <summary>Converts a native socket address. IPv4-mapped addresses become IPv4.</summary>
    public bool TryGetEndPoint(ReadOnlySpan<byte> socketAddress, out IPEndPoint endPoint)
    {
        if (layout.TryRead(socketAddress, out var address, out var scope, out var port))
        {
            endPoint = GetOrAdd(address, scope, port);
            return true;
        }

        endPoint = null!; // only when false is returned
        return false;
    }

    /// <summary>Converts a 4-byte or 16-byte local address to an <see cref="IPAddress"/>. Returns null for any other length.</summary>
    public IPAddress? GetLocalAddress(ReadOnlySpan<byte> address)
    {
        address = SocketAddressLayout.Unmap(address);
        if (address.Length is not (4 or 16))
            return null;
        Span<byte> bytes = stackalloc byte[16];
        if (_lastLocalAddress is null || !_lastLocalAddress.TryWriteBytes(bytes, out var written) || !address.SequenceEqual(bytes[..written]))
            _lastLocalAddress = new IPAddress(address);
        return _lastLocalAddress;
    }

    private IPEndPoint GetOrAdd(ReadOnlySpan<byte> address, uint scope, ushort port)
    {
        ref var slot = ref _slots[GetSlotIndex(address, port)];
        Span<byte> bytes = stackalloc byte[16];
        if (slot is not null && slot.Port == port && slot.Address.TryWriteBytes(bytes, out var written)
            && address.SequenceEqual(bytes[..written])
            && (written == 4 || slot.Address.ScopeId == scope))
            return slot;
        slot = new IPEndPoint(
            address.Length == 16 ? new IPAddress(address, scope) : new IPAddress(address), port);
        return slot;
    }

    private static int GetSlotIndex(ReadOnlySpan<byte> address, ushort port)
    {
        // FNV-1a is sufficient, because a collision only causes a cache miss.
        var hash = 2166136261u ^ port;
        foreach (var b in address)
            hash = (hash ^ b) * 16777619u;
        return (int)((hash ^ (hash >> 16)) % SlotCount);
    }
}
