namespace Mosaik.Mdns.Driver;

/// <summary>A received multicast datagram.</summary>
/// <param name="Network">The index of the interface.</param>
/// <param name="OverIpv6">Whether it arrived over IPv6 rather than IPv4.</param>
/// <param name="Message">The bytes.</param>
internal readonly record struct MulticastDatagram(int Network, bool OverIpv6, byte[] Message);
