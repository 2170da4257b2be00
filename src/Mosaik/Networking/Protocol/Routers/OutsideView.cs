using System.Net;

namespace Mosaik.Networking.Protocol.Routers;

/// <summary>This node's external address and NAT behavior, as observed by relays and peers.</summary>
/// <param name="Address">The address reported by the first observer.</param>
/// <param name="Steadiness">Whether all observers see the same address.</param>
internal sealed record OutsideView(IPEndPoint Address, Steadiness Steadiness)
{
    /// <summary>Combines the reports of relays and peers. Returns null if none of them observed a translated address.</summary>
    /// <param name="answers">The observed addresses, relays first, each with the address of the queried peer (null for a relay).</param>
    /// <param name="own">The node's local addresses.</param>
    /// <param name="mapped">The mapped external address, if any. A peer that connected to it also observes it as the source.</param>
    public static OutsideView? Of(IReadOnlyList<(IPEndPoint Seen, IPAddress? Asked)> answers, IReadOnlyList<IPEndPoint> own, IPEndPoint? mapped)
    {
        var translated = answers.Where(a => !IPAddress.IsLoopback(a.Seen.Address) && !own.Contains(a.Seen)).ToList();
        // Ignore peers queried at this node's own public address: they are behind the same NAT and see only its internal translation.
        translated.RemoveAll(a => answers.Any(other => other.Seen.Address.Equals(a.Asked)));
        if (translated.Count == 0)
            return null;
        IPEndPoint[] seen = [.. translated.Select(static a => a.Seen).Where((at, i) => i == 0 || !at.Equals(mapped))];
        return new OutsideView(
            seen[0],
            seen.Distinct().Count() > 1 ? Steadiness.Varying : seen.Length > 1 || own.Any(e => e.Port == seen[0].Port) ? Steadiness.Steady : Steadiness.Unknown);
    }
}
