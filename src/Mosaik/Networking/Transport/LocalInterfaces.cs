using System.Net;
using System.Net.NetworkInformation;
using System.Net.Sockets;
using Mosaik.Quic.Driver.Sockets;

namespace Mosaik.Networking.Transport;

/// <summary>Reads the addresses of this host's network interfaces.</summary>
internal static class LocalInterfaces
{
    /// <summary>
    /// Returns the unicast addresses and prefix lengths of all active interfaces, ordered by how likely peers are to reach them. Bridge
    /// interfaces come last, because they lead to local containers and virtual machines. The first address of each interface comes before
    /// additional addresses, and ties go to interfaces that have a gateway.
    /// </summary>
    public static IReadOnlyList<(IPAddress Address, int PrefixLength)> GetAddresses()
    {
        var addresses = new List<(bool IsBridge, int Index, bool HasNoGateway, IPAddress Address, int PrefixLength)>();
        try
        {
            foreach (var nic in NetworkInterface.GetAllNetworkInterfaces())
            {
                if (nic.OperationalStatus is not (OperationalStatus.Up or OperationalStatus.Unknown))
                    continue;
                var properties = nic.GetIPProperties();
                var hasGateway = HasGateway(properties);
                var isBridge = !hasGateway && IsBridge(nic);
                foreach (var family in properties.UnicastAddresses.GroupBy(static u => u.Address.AddressFamily))
                {
                    var index = 0;
                    foreach (var unicast in family)
                        addresses.Add((isBridge, index++, !hasGateway, unicast.Address, unicast.PrefixLength));
                }
            }
        }
        catch (NetworkInformationException)
        {
            // A sandbox hides the interfaces, so only the sockets' bound addresses are known.
        }

        return
        [
            .. addresses.OrderBy(static f => f.IsBridge).ThenBy(static f => f.Index).ThenBy(static f => f.HasNoGateway)
                .Select(static f => (f.Address, f.PrefixLength)),
        ];
    }

    /// <summary>Returns the names of all interfaces, including inactive ones. The list is empty if a sandbox hides them.</summary>
    public static IReadOnlyList<string> GetNames()
    {
        try
        {
            return [.. NetworkInterface.GetAllNetworkInterfaces().Select(static n => n.Name)];
        }
        catch (NetworkInformationException)
        {
            return [];
        }
    }

    /// <summary>
    /// Returns the local source address and gateway for an IPv4 destination, without sending anything. Returns null if the interface has no
    /// gateway, as with a tunnel.
    /// </summary>
    public static (IPAddress Own, IPAddress Gateway)? FindRouteTo(IPAddress remote)
    {
        if (UdpSocketDriver.FindSourceAddress(new IPEndPoint(remote, IPEndPoint.MaxPort)) is not { } source)
            return null;
        try
        {
            var gateway = NetworkInterface.GetAllNetworkInterfaces().Select(static nic => nic.GetIPProperties())
                .Where(properties => properties.UnicastAddresses.Any(unicast => unicast.Address.Equals(source)))
                .SelectMany(static properties => properties.GatewayAddresses).Select(static g => g.Address)
                .FirstOrDefault(static a => a.AddressFamily == AddressFamily.InterNetwork && !a.Equals(IPAddress.Any));
            return gateway is null ? null : (source, gateway);
        }
        catch (Exception e) when (e is NetworkInformationException or PlatformNotSupportedException)
        {
            return null; // a sandbox hides the interfaces
        }
    }

    private static bool HasGateway(IPInterfaceProperties properties)
    {
        try
        {
            return properties.GatewayAddresses.Any(static g => !g.Address.Equals(IPAddress.Any) && !g.Address.Equals(IPAddress.IPv6Any));
        }
        catch (PlatformNotSupportedException)
        {
            return false;
        }
    }

    private static bool IsBridge(NetworkInterface nic) =>
        OperatingSystem.IsLinux() && Directory.Exists($"/sys/class/net/{nic.Name}/bridge");
}
