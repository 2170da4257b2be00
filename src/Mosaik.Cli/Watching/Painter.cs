using Mosaik.Discovery;
using Mosaik.Groups;
using Mosaik.Monitoring;
using Mosaik.Networking;
using Mosaik.Primitives;

namespace Mosaik.Cli.Watching;

/// <summary>
/// Makes one picture of what discovery knows and what nodes tell: entries list streams and groups of all nodes, also of those that tell
/// no figures.
/// </summary>
/// <param name="names">Texts from which ids were made, so that people recognize them.</param>
internal sealed class Painter(IEnumerable<string> names)
{
    private readonly Dictionary<UniqueId, string> _names = names.DistinctBy(UniqueId.From).ToDictionary(UniqueId.From);

    public Picture Paint(LocalNode local, IEnumerable<PeerInfo> peers, Func<PeerId, NodeSamples?> samplesOf, DateTimeOffset now)
    {
        Seen[] all = [.. peers.OrderBy(static p => p.Id).Select(p => new Seen(p, samplesOf(p.Id) ?? new NodeSamples()))];
        return new Picture(
            local.NetworkId,
            [.. all.Select(seen => ViewOf(seen, local.PathTo(seen.Peer.Id), now))],
            [
                .. all.SelectMany(static s => s.Peer.Streams.Concat(s.Figures?.Streams.Select(static f => f.Id) ?? []))
                    .Distinct().Order().Select(id => ViewOf(id, all)),
            ],
            [
                .. all.SelectMany(static s => s.Peer.Groups.Concat(s.Figures?.Groups.Select(static f => f.Id) ?? []))
                    .Distinct().Order().Select(id => ViewOf(id, all)),
            ]);
    }

    private NodeView ViewOf(Seen seen, TransportAddress? path, DateTimeOffset now) => new(
        seen.Peer.Id,
        seen.Peer.Address.EndPoints.OrderBy(static e => e.AddressFamily).FirstOrDefault()?.ToString(),
        PeerTable.KindOf(path),
        seen.Peer.Rtt,
        seen.Figures?.Uptime ?? seen.Peer.UptimeAt(now),
        seen.Figures?.Version,
        [.. seen.Peer.Tags.Select(t => NameOf((UniqueId)t) ?? t.ToString("S"))]);

    private StreamView ViewOf(StreamId id, Seen[] all)
    {
        (Seen Node, StreamFigures Figures)[] ends =
            [.. all.SelectMany(s => (s.Figures?.Streams ?? []).Where(f => f.Id == id).Select(f => (s, f)))];
        var producers = ends.Where(static e => e.Figures.IsProducer).ToArray();
        var consumers = ends.Where(static e => !e.Figures.IsProducer).ToArray();
        return new StreamView(
            id,
            NameOf((UniqueId)id) ?? ends.Select(static e => e.Figures.Datum).FirstOrDefault("") ?? "",
            all.Count(s => s.Peer.Streams.Contains(id)),
            TotalOf((producers.Length > 0 ? producers : consumers).Select(static e => (long)e.Figures.Connected)),
            Sum(producers, static f => f.Datums),
            Sum(consumers, static f => f.Datums),
            Sum(producers, static f => f.Bytes),
            TotalOf(producers.Select(static e => e.Figures.Missed)));
    }

    private GroupView ViewOf(GroupId id, Seen[] all)
    {
        var members = all.Where(s => s.Peer.Groups.Contains(id) || FiguresOf(s.Figures, id) is not null).ToArray();
        var told = members.Select(m => (Node: m, Figures: FiguresOf(m.Figures, id))).Where(static m => m.Figures is not null)
            .Select(static m => new Member(m.Node, m.Figures!)).ToArray(); // those without were left out
        var leader = Array.Find(told, static m => m.Figures.Leader == m.Node.Peer.Id);
        var furthest = told.MaxBy(static m => m.Figures.Committed);
        var any = leader ?? furthest;
        return new GroupView(
            id,
            any?.Figures.Store is { } store && NameOf((UniqueId)store) is { } name ? $"{name}: {any.Figures.Machine}" : any?.Figures.Machine ?? "",
            leader?.Node.Peer.Id ?? furthest?.Figures.Leader,
            furthest?.Figures.Committed.Value,
            any?.Node.Samples.RateOf(f => (long?)FiguresOf(f, id)?.Committed.Value),
            any?.Figures.Items,
            [.. members.Select(m => ViewOf(m, FiguresOf(m.Figures, id), leader?.Node, id))])
        {
            // Who has come back empty does not know that there were voters.
            MissingVoters = leader is not null ? null
                : told.OrderByDescending(static m => m.Figures.LogEnd).Select(static m => m.Figures.MissingVoters).FirstOrDefault(static m => m is not null),
        };
    }

    private static MemberView ViewOf(Seen node, GroupFigures? figures, Seen? leader, GroupId group)
    {
        if (figures is null)
            return new MemberView(node.Peer.Id, "?", null, null);
        var role = figures.Leader == node.Peer.Id ? "leader"
            : !figures.IsOnline ? "offline"
            : figures.Role == GroupRole.Learner ? "learner" : "follower";

        return new MemberView(node.Peer.Id, role, figures.Committed.Value, leader is null ? null : LagOf(node.Samples, leader.Samples, group));
    }

    /// <summary>
    /// Commands that a member lacks. Nodes are asked one after the other, so only what the leader had committed before the member answered
    /// counts; null where that is not known.
    /// </summary>
    public static ulong? LagOf(NodeSamples member, NodeSamples leader, GroupId group)
    {
        if (member.All is not [.., var last] || FiguresOf(last.Figures, group) is not { } own
            || leader.All.LastOrDefault(s => s.At <= last.At) is not { } before || FiguresOf(before.Figures, group) is not { } leading)
            return null;
        return leading.Committed > own.Committed ? leading.Committed.Value - own.Committed.Value : 0;
    }

    /// <summary>A sum of numbers from 0 that does not overflow: what nodes tell may be anything.</summary>
    public static long TotalOf(IEnumerable<long> numbers) =>
        numbers.Aggregate(0L, static (sum, number) => sum + Math.Min(number, long.MaxValue - sum));

    private static GroupFigures? FiguresOf(NodeFigures? node, GroupId id) => node?.Groups.FirstOrDefault(g => g.Id == id);

    private static double? Sum((Seen Node, StreamFigures Figures)[] ends, Func<StreamFigures, long> counter)
    {
        double? sum = null;
        foreach (var (node, figures) in ends)
        {
            var rate = node.Samples.RateOf(f => f.Streams.FirstOrDefault(s => s.Id == figures.Id && s.IsProducer == figures.IsProducer) is { } end
                ? counter(end)
                : null);
            sum = rate is null ? sum : (sum ?? 0) + rate;
        }

        return sum;
    }

    private string? NameOf(UniqueId id) => _names.GetValueOrDefault(id);

    private sealed record Member(Seen Node, GroupFigures Figures);

    private sealed record Seen(PeerInfo Peer, NodeSamples Samples)
    {
        public NodeFigures? Figures { get; } = Samples.Newest;
    }
}
