namespace Mosaik.Mdns.Driver;

/// <summary>A network interface on which the mDNS multicast groups were joined.</summary>
/// <param name="Index">The operating system's interface index.</param>
/// <param name="HasIpv4">Whether it can send over IPv4; otherwise over IPv6 only.</param>
internal readonly record struct MulticastNetwork(int Index, bool HasIpv4);
