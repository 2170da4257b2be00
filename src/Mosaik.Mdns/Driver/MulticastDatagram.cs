namespace Mosaik.Mdns.Driver;

/// <summary>A received multicast datagram.</summary>
/// <param name="InterfaceIndex">The index of the network interface that received the datagram.</param>
/// <param name="OverIpv6">Whether the datagram arrived over IPv6 rather than IPv4.</param>
/// <param name="Message">The datagram's payload.</param>
internal readonly record struct MulticastDatagram(int InterfaceIndex, bool OverIpv6, byte[] Message);
