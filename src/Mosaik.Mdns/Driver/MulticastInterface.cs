namespace Mosaik.Mdns.Driver;

/// <summary>A network interface on which the mDNS multicast groups were joined.</summary>
/// <param name="Index">The operating system's interface index.</param>
/// <param name="HasIpv4">Whether the interface supports IPv4. If false, the interface supports only IPv6.</param>
internal readonly record struct MulticastInterface(int Index, bool HasIpv4);
