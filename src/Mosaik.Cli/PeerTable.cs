using System.Globalization;
using Mosaik.Cli.Watching;
using Mosaik.Discovery;
using Mosaik.Hosting.Settings;
using Mosaik.Monitoring.Protocol.Analysis;
using Mosaik.Monitoring.Protocol.Details;
using Mosaik.Monitoring.Protocol.Presentation;
using Mosaik.Monitoring.Protocol.Watching;
using Mosaik.Networking;
using Mosaik.Primitives;

namespace Mosaik.Cli;

/// <summary>Formats peers as a table or as JSON, from their peer entries and status reports.</summary>
/// <param name="local">Provides the network paths.</param>
/// <param name="overview">Provides the names and reachability.</param>
internal sealed class PeerTable(LocalNode local, NetworkOverview overview)
{
    private readonly Dictionary<PeerId, NodeView> _nodes = overview.Nodes.ToDictionary(static node => node.Id);
    private readonly DateTimeOffset _now = DateTimeOffset.UtcNow;

    public static string JsonOfRemoved(PeerId id) => JsonLine.Of(("event", "removed"), ("id", id));

    public string Format(IEnumerable<PeerInfo> peers)
    {
        var table = new TextTable(("ID", 0), ("NAME", 0), ("TAGS", 0), ("STREAMS", 0), ("GROUPS", 0), ("RTT", 0), ("AGE", 0), ("ADDRESS", 0), ("PATH", 0));
        var (streams, groups) = (overview.Streams.ToDictionary(static s => s.Id, static s => s.Name), overview.Groups.ToDictionary(static g => g.Id, static g => g.Name));
        foreach (var peer in peers)
        {
            var node = _nodes.GetValueOrDefault(peer.Id);
            table.Add(
                peer.Id.ToString("S"),
                NameOf(peer.Id) ?? "-",
                Abbreviate(node?.Tags.Select(static t => t.Name) ?? peer.Tags.Select(static t => t.ToString("S"))),
                Abbreviate(peer.Streams.Select(s => streams.GetValueOrDefault(s) ?? s.ToString("S"))),
                Abbreviate(peer.Groups.Select(g => groups.GetValueOrDefault(g) ?? g.ToString("S"))),
                RttOf(peer) is { } rtt ? DurationText.Format(rtt) : "-",
                DurationText.Format(AgeOf(peer)),
                peer.Address.EndPoints.FirstOrDefault()?.ToString() ?? "-",
                node?.Outage is not null ? Screen.StateOf(node, _now) : OverviewJson.NameOf(PathTo(peer.Id)) ?? "-");
        }

        return string.Join('\n', table.Lines(int.MaxValue, table.Count));
    }

    /// <summary>Formats one peer as a JSON object, with full ids.</summary>
    public string JsonOf(PeerInfo peer, string? eventName = null) => JsonLine.Of(
        ("event", eventName),
        ("id", peer.Id),
        ("label", NameOf(peer.Id)),
        ("tags", peer.Tags.Select(static t => t.ToString())),
        ("streams", peer.Streams.Select(static s => s.ToString())),
        ("groups", peer.Groups.Select(static g => g.ToString())),
        ("addresses", peer.Address.Addresses.Select(static a => a.ToString())),
        ("started", OverviewJson.TextOf(peer.StartedAt)),
        ("rttMs", RttOf(peer) is { } rtt ? Math.Round(rtt.TotalMilliseconds, 3) : null),
        ("ageMs", (long)AgeOf(peer).TotalMilliseconds),
        ("path", OverviewJson.NameOf(PathTo(peer.Id))),
        ("pathAddress", PathTo(peer.Id)?.ToString()),
        ("node.unresponsiveSince", OverviewJson.TextOf(OutageOf(peer.Id)?.Since)),
        ("node.reason", OutageOf(peer.Id) is { } outage ? Phrases.Reason(outage.Why) : null));

    /// <summary>Describes the network path to a peer, or the reason why the peer is unreachable. Returns null if neither is known yet.</summary>
    public string? DescribePath(PeerId peer) => _nodes.GetValueOrDefault(peer) switch
    {
        null or { State: NodeState.Unknown } => null,
        { Outage: { } outage } node => $"{node.Name} does not answer: {Phrases.Reason(outage.Why)}",
        { Path: TransportAddress.Relay relay } node => $"{node.Name} is reached through the relay {SettingText.Visible(relay.Url)}",
        { Path: { } direct } node => $"{node.Name} is reached directly, at {direct}",
        _ => null,
    };

    private static string Abbreviate(IEnumerable<string> names)
    {
        const int shown = 3;
        var all = names.ToList();
        var text = string.Join(",", all.Take(shown));
        return all.Count == 0 ? "-"
            : all.Count > shown ? text + string.Create(CultureInfo.InvariantCulture, $",+{all.Count - shown}")
            : text;
    }

    private string? NameOf(PeerId peer) => overview.NameOf(peer) is var name && name != peer.ToString("S") ? name : null;

    private (DateTimeOffset Since, OutageReason Why)? OutageOf(PeerId peer) => _nodes.GetValueOrDefault(peer)?.Outage;

    private TimeSpan? RttOf(PeerInfo peer) => OutageOf(peer.Id) is null ? peer.Rtt : null;

    private TransportAddress? PathTo(PeerId peer) => OutageOf(peer) is null ? local.PathTo(peer) : null;

    /// <summary>Returns the age of a peer entry, clamped to zero in case of clock skew.</summary>
    private TimeSpan AgeOf(PeerInfo peer) => _now > peer.UpdatedAt ? _now - peer.UpdatedAt : TimeSpan.Zero;
}
