using System.Globalization;
using Mosaik.Cli.Watching;
using Mosaik.Discovery;
using Mosaik.Hosting.Settings;
using Mosaik.Monitoring.Protocol.Details;
using Mosaik.Monitoring.Protocol.Judging;
using Mosaik.Monitoring.Protocol.Showing;
using Mosaik.Monitoring.Protocol.Watching;
using Mosaik.Networking;
using Mosaik.Primitives;

namespace Mosaik.Cli;

/// <summary>Formats peers as a table or as JSON, from their peer entries and status reports.</summary>
/// <param name="local">Provides the network paths.</param>
/// <param name="picture">Provides the names and reachability.</param>
internal sealed class PeerTable(LocalNode local, Picture picture)
{
    private readonly Dictionary<PeerId, NodeView> _nodes = picture.Nodes.ToDictionary(static node => node.Id);
    private readonly DateTimeOffset _now = DateTimeOffset.UtcNow;

    public static string JsonOfRemoved(PeerId id) => JsonLine.Of(("event", "removed"), ("id", id));

    /// <summary>Formats a table with one row per peer.</summary>
    public string Of(IEnumerable<PeerInfo> peers)
    {
        var table = new TextTable(("ID", 0), ("NAME", 0), ("TAGS", 0), ("STREAMS", 0), ("GROUPS", 0), ("RTT", 0), ("AGE", 0), ("ADDRESS", 0), ("PATH", 0));
        var (streams, groups) = (picture.Streams.ToDictionary(static s => s.Id, static s => s.Name), picture.Groups.ToDictionary(static g => g.Id, static g => g.Name));
        foreach (var peer in peers)
        {
            var node = _nodes.GetValueOrDefault(peer.Id);
            table.Add(
                peer.Id.ToString("S"),
                NameOf(peer.Id) ?? "-",
                Few(node?.Tags.Select(static t => t.Name) ?? peer.Tags.Select(static t => t.ToString("S"))),
                Few(peer.Streams.Select(s => streams.GetValueOrDefault(s) ?? s.ToString("S"))),
                Few(peer.Groups.Select(g => groups.GetValueOrDefault(g) ?? g.ToString("S"))),
                RttOf(peer) is { } rtt ? DurationText.Of(rtt) : "-",
                DurationText.Of(AgeOf(peer)),
                peer.Address.EndPoints.FirstOrDefault()?.ToString() ?? "-",
                node?.Silence is not null ? Screen.StateOf(node, _now) : PictureJson.NameOf(PathTo(peer.Id)) ?? "-");
        }

        return string.Join('\n', table.Lines(int.MaxValue, table.Count));
    }

    /// <summary>Formats one peer as a JSON object, with full ids.</summary>
    public string JsonOf(PeerInfo peer, string? happened = null) => JsonLine.Of(
        ("event", happened),
        ("id", peer.Id),
        ("label", NameOf(peer.Id)),
        ("tags", peer.Tags.Select(static t => t.ToString())),
        ("streams", peer.Streams.Select(static s => s.ToString())),
        ("groups", peer.Groups.Select(static g => g.ToString())),
        ("addresses", peer.Address.Addresses.Select(static a => a.ToString())),
        ("started", PictureJson.TextOf(peer.StartedAt)),
        ("rttMs", RttOf(peer) is { } rtt ? Math.Round(rtt.TotalMilliseconds, 3) : null),
        ("ageMs", (long)AgeOf(peer).TotalMilliseconds),
        ("path", PictureJson.NameOf(PathTo(peer.Id))),
        ("pathAddress", PathTo(peer.Id)?.ToString()),
        ("silentSince", PictureJson.TextOf(SilenceOf(peer.Id)?.Since)),
        ("why", SilenceOf(peer.Id) is { } silence ? Words.Reason(silence.Why) : null));

    /// <summary>Describes the path to a peer, or why it is unreachable. Returns null while that is unknown.</summary>
    public string? WayTo(PeerId peer) => _nodes.GetValueOrDefault(peer) switch
    {
        null or { State: NodeState.Unknown } => null,
        { Silence: { } silence } node => $"{node.Name} does not answer: {Words.Reason(silence.Why)}",
        { Path: TransportAddress.Relay relay } node => $"{node.Name} is reached through the relay {SettingText.Visible(relay.Url)}",
        { Path: { } direct } node => $"{node.Name} is reached directly, at {direct}",
        _ => null,
    };

    private static string Few(IEnumerable<string> names)
    {
        const int shown = 3;
        var all = names.ToList();
        var text = string.Join(",", all.Take(shown));
        return all.Count == 0 ? "-"
            : all.Count > shown ? text + string.Create(CultureInfo.InvariantCulture, $",+{all.Count - shown}")
            : text;
    }

    private string? NameOf(PeerId peer) => picture.NameOf(peer) is var name && name != peer.ToString("S") ? name : null;

    private (DateTimeOffset Since, Silence Why)? SilenceOf(PeerId peer) => _nodes.GetValueOrDefault(peer)?.Silence;

    private TimeSpan? RttOf(PeerInfo peer) => SilenceOf(peer.Id) is null ? peer.Rtt : null;

    private TransportAddress? PathTo(PeerId peer) => SilenceOf(peer) is null ? local.PathTo(peer) : null;

    /// <summary>Returns the age of a peer entry, clamped to zero in case of clock skew.</summary>
    private TimeSpan AgeOf(PeerInfo peer) => _now > peer.UpdatedAt ? _now - peer.UpdatedAt : TimeSpan.Zero;
}
