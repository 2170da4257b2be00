using System.Buffers.Binary;
using System.Net;

namespace Mosaik.Relay.Protocol;

/// <summary>Enforces a relay's connection limits.</summary>
/// <param name="max">The maximum number of connections.</param>
/// <param name="maxPerAddress">
/// The maximum per IPv4 address or IPv6 /64 prefix (one host may own a whole prefix). Loopback is exempt, because a reverse proxy may
/// connect from it.
/// </param>
internal sealed class RelayAdmission(int max, int maxPerAddress)
{
    private readonly Dictionary<ulong, int> _perAddress = [];

    public int Count { get; private set; }

    /// <summary>Counts a new connection.</summary>
    /// <returns>False if a limit is reached.</returns>
    public bool TryEnter(IPAddress address)
    {
        if (Count >= max)
            return false;
        if (!IPAddress.IsLoopback(address))
        {
            var key = KeyOf(address);
            var others = _perAddress.GetValueOrDefault(key);
            if (others >= maxPerAddress)
                return false;
            _perAddress[key] = others + 1;
        }

        Count++;
        return true;
    }

    /// <summary>Releases a connection that <see cref="TryEnter"/> admitted.</summary>
    public void Leave(IPAddress address)
    {
        Count--;
        if (IPAddress.IsLoopback(address))
            return;
        var key = KeyOf(address);
        if (--_perAddress[key] == 0)
            _perAddress.Remove(key);
    }

    private static ulong KeyOf(IPAddress address)
    {
        Span<byte> bytes = stackalloc byte[16];
        bytes.Clear();
        address.TryWriteBytes(bytes, out var length);
        // IPv4 keys start with 32 zero bits. They cannot collide with IPv6 keys, because such an IPv6 prefix is used only for embedded IPv4
        // addresses.
        return length == 4 ? BinaryPrimitives.ReadUInt32BigEndian(bytes) : BinaryPrimitives.ReadUInt64BigEndian(bytes);
    }
}
