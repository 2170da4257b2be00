using System.Net;

namespace Mosaik.Networking.Protocol.Routers;

/// <summary>This node's external address and NAT behavior, as observed by relays and peers.</summary>
/// <param name="Address">The address reported by the first observer.</param>
/// <param name="Behavior">Whether all observers see the same address.</param>
internal sealed record NatObservation(IPEndPoint Address, NatBehavior Behavior)
{
    /// <summary>Combines the reports of relays and peers. Returns null if none of them observed a translated address.</summary>
    /// <param name="reports">The observed addresses, relays first, each with the address of the queried peer (null for a relay).</param>
    /// <param name="localAddresses">The node's local addresses.</param>
    /// <param name="mappedAddress">
    /// The external address of the router's port mapping, if any. A peer that connected through the mapping reports this address, which
    /// says nothing about the NAT's behavior.
    /// </param>
    public static NatObservation? FromReports(
        IReadOnlyList<(IPEndPoint Observed, IPAddress? Observer)> reports, IReadOnlyList<IPEndPoint> localAddresses, IPEndPoint? mappedAddress)
    {
        var translatedReports = reports
            .Where(report => !IPAddress.IsLoopback(report.Observed.Address) && !localAddresses.Contains(report.Observed)).ToList();
        // Ignore peers queried at this node's own public address: they are behind the same NAT and see only its internal translation.
        translatedReports.RemoveAll(report => reports.Any(other => other.Observed.Address.Equals(report.Observer)));
        if (translatedReports.Count == 0)
            return null;
        var first = translatedReports[0].Observed;
        var others = translatedReports.Skip(1).Select(static report => report.Observed).Where(address => !address.Equals(mappedAddress)).ToList();
        if (others.Exists(address => !address.Equals(first)))
            return new NatObservation(first, NatBehavior.Symmetric);

        // The mapping is independent of the destination if a second observer confirms it, or if the NAT has preserved the local port.
        var isIndependent = others.Count > 0 || localAddresses.Any(local => local.Port == first.Port);
        return new NatObservation(first, isIndependent ? NatBehavior.EndpointIndependent : NatBehavior.Unknown);
    }
}
