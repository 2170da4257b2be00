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
    /// <param name="mapped">
    /// The external address of the router's port mapping, if any. A peer that connected through the mapping reports this address, which
    /// says nothing about the NAT's behavior.
    /// </param>
    public static NatObservation? Of(
        IReadOnlyList<(IPEndPoint Observed, IPAddress? Observer)> reports, IReadOnlyList<IPEndPoint> localAddresses, IPEndPoint? mapped)
    {
        var translated = reports.Where(a => !IPAddress.IsLoopback(a.Observed.Address) && !localAddresses.Contains(a.Observed)).ToList();
        // Ignore peers queried at this node's own public address: they are behind the same NAT and see only its internal translation.
        translated.RemoveAll(a => reports.Any(other => other.Observed.Address.Equals(a.Observer)));
        if (translated.Count == 0)
            return null;
        IPEndPoint[] observed = [.. translated.Select(static a => a.Observed).Where((address, i) => i == 0 || !address.Equals(mapped))];
        return new NatObservation(
            observed[0],
            observed.Distinct().Count() > 1 ? NatBehavior.Symmetric : observed.Length > 1 || localAddresses.Any(e => e.Port == observed[0].Port) ? NatBehavior.EndpointIndependent : NatBehavior.Unknown);
    }
}
