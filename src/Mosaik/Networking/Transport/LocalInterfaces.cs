using System.Net;
using System.Net.NetworkInformation;
using System.Net.Sockets;
using Mosaik.Quic.Driver.Sockets;

namespace Mosaik.Networking.Transport;

/// <summary>The addresses of this machine.</summary>
internal static class LocalInterfaces
{
    /// <summary>
    /// Unicast addresses of all interfaces that are up, with the length of their network prefixes. Those by which others
    /// most likely reach this machine come first: of interfaces with a gateway before others, and those of bridges, which
    /// lead to containers and virtual machines of this one, last. Of several addresses of an interface the first one counts
    /// most.
    /// </summary>
    public static IReadOnlyList<(IPAddress Address, int PrefixLength)> Read()
    {
        var found = new List<(bool IsBridge, int Turn, bool HasNoGateway, IPAddress Address, int PrefixLength)>();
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
                    var turn = 0;
                    foreach (var unicast in family)
                        found.Add((isBridge, turn++, !hasGateway, unicast.Address, unicast.PrefixLength));
                }
            }
        }
        catch (NetworkInformationException)
        {
            // A sandbox that hides its interfaces: what the sockets are bound to is all we know.
        }

        return
        [
            .. found.OrderBy(static f => f.IsBridge).ThenBy(static f => f.Turn).ThenBy(static f => f.HasNoGateway)
                .Select(static f => (f.Address, f.PrefixLength)),
        ];
    }

    /// <summary>What the interfaces are called, also those that are not up; none where a sandbox hides them.</summary>
    public static IReadOnlyList<string> Names()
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
    /// The address of this machine from which it would write to one of IPv4, and the gateway of that interface; null if it has none, as a
    /// tunnel has not. Nothing is sent.
    /// </summary>
    public static (IPAddress Own, IPAddress Gateway)? WayOutTo(IPAddress remote)
    {
        if (UdpSocketDriver.FindSource(new IPEndPoint(remote, IPEndPoint.MaxPort)) is not { } own)
            return null;
        try
        {
            var gateway = NetworkInterface.GetAllNetworkInterfaces().Select(static nic => nic.GetIPProperties())
                .Where(properties => properties.UnicastAddresses.Any(unicast => unicast.Address.Equals(own)))
                .SelectMany(static properties => properties.GatewayAddresses).Select(static g => g.Address)
                .FirstOrDefault(static a => a.AddressFamily == AddressFamily.InterNetwork && !a.Equals(IPAddress.Any));
            return gateway is null ? null : (own, gateway);
        }
        catch (Exception e) when (e is NetworkInformationException or PlatformNotSupportedException)
        {
            return null; // a sandbox hides it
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
