using System.Net;
using Mosaik.Quic.Connection;

namespace Mosaik.Relay.Protocol;

/// <summary>Enforces a relay's connection limits.</summary>
/// <param name="maxConnections">The maximum number of connections.</param>
/// <param name="maxPerAddress">
/// The maximum per IPv4 address or IPv6 /64 prefix (one host may own a whole prefix). Loopback is exempt, because a reverse proxy may
/// connect from it.
/// </param>
internal sealed class RelayAdmission(int maxConnections, int maxPerAddress)
{
    private readonly Dictionary<SourceKey, int> _countsByAddress = [];

    public int ConnectionCount { get; private set; }

    /// <summary>Counts a new connection.</summary>
    /// <returns>False if a limit is reached.</returns>
    public bool TryAdmit(IPAddress address)
    {
        if (ConnectionCount >= maxConnections)
            return false;
        if (!IPAddress.IsLoopback(address))
        {
            var key = SourceKey.FromAddress(address);
            var addressCount = _countsByAddress.GetValueOrDefault(key);
            if (addressCount >= maxPerAddress)
                return false;
            _countsByAddress[key] = addressCount + 1;
        }

        ConnectionCount++;
        return true;
    }

    /// <summary>Releases a connection that <see cref="TryAdmit"/> admitted.</summary>
    public void Release(IPAddress address)
    {
        ConnectionCount--;
        if (IPAddress.IsLoopback(address))
            return;
        var key = SourceKey.FromAddress(address);
        if (--_countsByAddress[key] == 0)
            _countsByAddress.Remove(key);
    }
}
