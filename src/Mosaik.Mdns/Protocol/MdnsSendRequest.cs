namespace Mosaik.Mdns.Protocol;

/// <summary>A message that is due to be sent on an interface.</summary>
/// <param name="IsQuery">True for a query, false for a response.</param>
/// <param name="OverIpv6">Whether to send it over IPv6 rather than IPv4.</param>
internal readonly record struct MdnsSendRequest(bool IsQuery, bool OverIpv6);
