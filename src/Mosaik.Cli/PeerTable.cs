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

/// <summary>
/// Formats peers as a table or as JSON. A peer's path (direct or relayed) comes from the local node. Names and reachability come from the
/// overview, which holds the status reports of all nodes.
/// </summary>
internal sealed class PeerTable(LocalNode localNode, NetworkOverview overview)
{
    private readonly Dictionary<PeerId, NodeView> _nodes = overview.Nodes.ToDictionary(static node => node.Id);
    private readonly DateTimeOffset _now = DateTimeOffset.UtcNow;

    public static string FormatRemovalJson(PeerId id) => JsonLine.Format(("event", "removed"), ("id", id));

    public string FormatTable(IEnumerable<PeerInfo> peers)
    {
        // 0 means that a column is never hidden.
        var table = new TextTable(("ID", 0), ("NAME", 0), ("TAGS", 0), ("STREAMS", 0), ("GROUPS", 0), ("RTT", 0), ("AGE", 0), ("ADDRESS", 0), ("PATH", 0));
        var streamNames = overview.Streams.ToDictionary(static s => s.Id, static s => s.Name);
        var groupNames = overview.Groups.ToDictionary(static g => g.Id, static g => g.Name);
        foreach (var peer in peers)
        {
            var node = _nodes.GetValueOrDefault(peer.Id);
            table.Add(
                peer.Id.ToString("S"),
                FindName(peer.Id) ?? "-",
                Abbreviate(node?.Tags.Select(static t => t.Name) ?? peer.Tags.Select(static t => t.ToString("S"))),
                Abbreviate(peer.Streams.Select(s => streamNames.GetValueOrDefault(s) ?? s.ToString("S"))),
                Abbreviate(peer.Groups.Select(g => groupNames.GetValueOrDefault(g) ?? g.ToString("S"))),
                GetRtt(peer) is { } rtt ? DurationText.Format(rtt) : "-",
                DurationText.Format(GetAge(peer)),
                peer.Address.EndPoints.FirstOrDefault()?.ToString() ?? "-",
                node?.Outage is not null ? OverviewRenderer.FormatNodeState(node, _now) : OverviewJson.GetJsonValue(FindPath(peer.Id)) ?? "-");
        }

        return string.Join('\n', table.RenderLines(width: int.MaxValue, table.RowCount));
    }

    /// <summary>Formats one peer as a JSON object, with full ids.</summary>
    public string FormatJson(PeerInfo peer, string? eventName = null) => JsonLine.Format(
        ("event", eventName),
        ("id", peer.Id),
        ("label", FindName(peer.Id)),
        ("tags", peer.Tags.Select(static t => t.ToString())),
        ("streams", peer.Streams.Select(static s => s.ToString())),
        ("groups", peer.Groups.Select(static g => g.ToString())),
        ("addresses", peer.Address.Addresses.Select(static a => a.ToString())),
        ("started", OverviewJson.FormatTime(peer.StartedAt)),
        ("rttMs", GetRtt(peer) is { } rtt ? Math.Round(rtt.TotalMilliseconds, 3) : null),
        ("ageMs", (long)GetAge(peer).TotalMilliseconds),
        ("path", OverviewJson.GetJsonValue(FindPath(peer.Id))),
        ("pathAddress", FindPath(peer.Id)?.ToString()),
        ("unresponsiveSince", OverviewJson.FormatTime(FindOutage(peer.Id)?.Since)),
        ("reason", FindOutage(peer.Id) is { } outage ? Phrases.DescribeOutage(outage.Why) : null));

    /// <summary>Describes the network path to a peer, or the reason why the peer is unreachable. Returns null if neither is known yet.</summary>
    public string? DescribePath(PeerId peer) => _nodes.GetValueOrDefault(peer) switch
    {
        null or { State: NodeState.Unknown } => null,
        { Outage: { } outage } node => $"{node.Name} does not answer: {Phrases.DescribeOutage(outage.Why)}",
        { Path: TransportAddress.Relay relay } node => $"{node.Name} is reached through the relay {SettingText.Visible(relay.Url)}",
        { Path: { } directPath } node => $"{node.Name} is reached directly, at {directPath}",
        _ => null,
    };

    private static string Abbreviate(IEnumerable<string> names)
    {
        const int maxNames = 3;
        var allNames = names.ToList();
        if (allNames.Count == 0)
            return "-";
        var text = string.Join(",", allNames.Take(maxNames));
        return allNames.Count > maxNames ? text + string.Create(CultureInfo.InvariantCulture, $",+{allNames.Count - maxNames}") : text;
    }

    // For a node without a name, GetNodeName returns the short id (format "S").
    private string? FindName(PeerId peer) => overview.GetNodeName(peer) is var name && name != peer.ToString("S") ? name : null;

    private (DateTimeOffset Since, OutageReason Why)? FindOutage(PeerId peer) => _nodes.GetValueOrDefault(peer)?.Outage;

    private TimeSpan? GetRtt(PeerInfo peer) => FindOutage(peer.Id) is null ? peer.Rtt : null;

    private TransportAddress? FindPath(PeerId peer) => FindOutage(peer) is null ? localNode.PathTo(peer) : null;

    /// <summary>Returns the age of a peer entry, clamped to zero in case of clock skew.</summary>
    private TimeSpan GetAge(PeerInfo peer) => _now > peer.UpdatedAt ? _now - peer.UpdatedAt : TimeSpan.Zero;
}
