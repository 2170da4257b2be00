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
        var translatedReports = reports.Where(report => !IPAddress.IsLoopback(report.Observed.Address) && !localAddresses.Contains(report.Observed)).ToList();
        // Ignore peers queried at this node's own public address: they are behind the same NAT and see only its internal translation.
        translatedReports.RemoveAll(report => reports.Any(other => other.Observed.Address.Equals(report.Observer)));
        if (translatedReports.Count == 0)
            return null;
        IPEndPoint[] observedAddresses = [.. translatedReports.Select(static report => report.Observed).Where((address, i) => i == 0 || !address.Equals(mappedAddress))];
        return new NatObservation(
            observedAddresses[0],
            observedAddresses.Distinct().Count() > 1 ? NatBehavior.Symmetric : observedAddresses.Length > 1 || localAddresses.Any(e => e.Port == observedAddresses[0].Port) ? NatBehavior.EndpointIndependent : NatBehavior.Unknown);
    }
}
