using System.Net;

namespace Mosaik.Networking.Protocol.Routers;

/// <summary>How a router shows this node to others.</summary>
/// <param name="Address">Where the first of them sees it.</param>
/// <param name="Steadiness">Whether all do.</param>
internal sealed record OutsideView(IPEndPoint Address, Steadiness Steadiness)
{
    /// <summary>What follows from the answers of relays and peers; null if none sees it at another address than its own.</summary>
    /// <param name="answers">Where each sees the node, relays first; and of a peer, where it was asked.</param>
    /// <param name="own">Where the node listens.</param>
    /// <param name="mapped">What its router forwards to it: who has come in there is answered from there.</param>
    public static OutsideView? Of(IReadOnlyList<(IPEndPoint Seen, IPAddress? Asked)> answers, IReadOnlyList<IPEndPoint> own, IPEndPoint? mapped)
    {
        var translated = answers.Where(a => !IPAddress.IsLoopback(a.Seen.Address) && !own.Contains(a.Seen)).ToList();
        // A peer that is asked at our own public address is behind the same router, and sees what that does on its inner side.
        translated.RemoveAll(a => answers.Any(other => other.Seen.Address.Equals(a.Asked)));
        if (translated.Count == 0)
            return null;
        IPEndPoint[] seen = [.. translated.Select(static a => a.Seen).Where((at, i) => i == 0 || !at.Equals(mapped))];
        return new OutsideView(
            seen[0],
            seen.Distinct().Count() > 1 ? Steadiness.Varying : seen.Length > 1 || own.Any(e => e.Port == seen[0].Port) ? Steadiness.Steady : Steadiness.Unknown);
    }
}
