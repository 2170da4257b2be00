using Mosaik.Diagnostics;
using Mosaik.Monitoring.Protocol.Details;
using Mosaik.Primitives;

namespace Mosaik.Monitoring.Protocol.Watching;

/// <summary>Says of one moment who is there, and who reaches whom.</summary>
/// <param name="epoch">What the clock showed when no time had passed.</param>
/// <param name="now">The moment.</param>
/// <param name="given">Texts by the ids that they make.</param>
internal sealed class Painter(DateTimeOffset epoch, TimeSpan now, IReadOnlyDictionary<UniqueId, string> given)
{
    /// <summary>Nodes are asked one after the other: what one has heard so shortly after another has not says nothing.</summary>
    private static readonly TimeSpan Margin = TimeSpan.FromSeconds(1);

    public DateTimeOffset Now => epoch + now;

    /// <summary>A sum of numbers from 0 that does not overflow: what nodes tell may be anything.</summary>
    public static long TotalOf(IEnumerable<long> numbers) =>
        numbers.Aggregate(0L, static (sum, number) => sum + Math.Min(number, long.MaxValue - sum));

    /// <summary>Names that tell things apart: where two have the same, or one has none, the beginning of the id helps.</summary>
    public static Func<string, string, string> Distinct(IEnumerable<string> names)
    {
        var twice = names.CountBy(static name => name, StringComparer.Ordinal).Where(static name => name.Value > 1)
            .Select(static name => name.Key).ToHashSet(StringComparer.Ordinal);
        return (name, id) => name.Length == 0 ? id : twice.Contains(name) ? $"{name}-{id[..4]}" : name;
    }

    public DateTimeOffset ClockAt(TimeSpan time) => epoch + time;

    /// <summary>The first name that somebody has told, or else the one that the watcher was given; empty = none.</summary>
    public string NameOf(UniqueId? id, IEnumerable<string?> told) =>
        told.FirstOrDefault(static name => name?.Length > 0) ?? (id is { } known ? given.GetValueOrDefault(known) : null) ?? "";

    /// <summary>As far as the watcher's own questions tell.</summary>
    public NodeState StateOf(Sighting sighting, NodeSamples samples) => sighting.Reach switch
    {
        { } reach when reach.SilenceAt(now) is not null => NodeState.Silent,
        { IsMute: true } => NodeState.Mute,
        { HeardAt: not null } when samples.Newest is not null => NodeState.Up,
        _ => NodeState.Unknown,
    };

    /// <summary>Whether somebody has heard the goodbye of a node, and the watcher nothing of it since.</summary>
    public bool HasLeft(Seen node, EventBook events) => events.LastOf(HappeningKind.Left, node.Id) + Margin is { } at
        && (node.Sighting.Reach?.HeardAt is { } heardAt ? at > heardAt : ClockAt(at) > node.Entry.UpdatedAt);

    /// <summary>The nodes with all that is said of them, without those that have left, and dead ones whose place another process has taken.</summary>
    /// <param name="listed">With their number, and the state of <see cref="StateOf"/>.</param>
    /// <param name="names">What nodes are called.</param>
    /// <param name="events">What others have noticed.</param>
    public List<Seen> Nodes(List<Seen> listed, IReadOnlyDictionary<PeerId, string> names, EventBook events)
    {
        var heardByOthers = Told(listed).Where(static told => told.Contact.State is ContactState.Direct or ContactState.Relayed)
            .ToLookup(static told => told.Contact.Peer, static told => told.At);
        var nodes = listed.ConvertAll(node => node.View.State == NodeState.Silent && heardByOthers[node.Id].Any(at => at > node.Sighting.Reach?.AskedAt + Margin)
            ? node with { View = node.View with { State = NodeState.Unseen } }
            : node);
        nodes.RemoveAll(node => node.View.State == NodeState.Silent && HasLeft(node, events));
        var successors = nodes.FindAll(static node => node.View.State is NodeState.Up or NodeState.Mute);
        foreach (var dead in nodes.FindAll(static node => node.View.State == NodeState.Silent))
        {
            if (successors.Find(node => Replaces(node, dead, names)) is not { } successor)
                continue;
            successors.Remove(successor);
            nodes.Remove(dead);
        }

        var tags = nodes.SelectMany(static node => node.Samples.Newest?.Figures.Details?.Tags ?? []).ToLookup(static tag => tag.Id, static tag => tag.Name);
        var distinct = Distinct(nodes.Select(node => names.GetValueOrDefault(node.Id, "")));
        return nodes.ConvertAll(node => node with
        {
            View = Complete(node, events) with
            {
                Name = distinct(names.GetValueOrDefault(node.Id, ""), node.Id.ToString("S", null)),
                Tags =
                [
                    .. node.Entry.Tags.Select(tag => (Id: tag, Name: NameOf(tag, tags[tag]) is { Length: > 0 } name ? name : tag.ToString("S", null)))
                        .OrderBy(static tag => tag.Name, StringComparer.Ordinal),
                ],
            },
        });
    }

    /// <summary>
    /// The ways between the nodes. One that fails to a node which has not answered the watcher since is left out: that node may have died,
    /// which will be known in a moment.
    /// </summary>
    public List<PathView> Paths(List<Seen> nodes)
    {
        var byId = nodes.ToDictionary(static node => node.Id);
        return
        [
            .. from told in Told(nodes)
               let contact = told.Contact
               let to = byId.GetValueOrDefault(contact.Peer)
               where to is not null && to.Id != told.From && contact.State != ContactState.Asked
               where contact.State == ContactState.Silent
                   ? to.View.State is NodeState.Silent or NodeState.Unseen || to.Sighting.Reach?.HeardAt > told.At + Margin
                   : to.View.State != NodeState.Silent
               select new PathView(told.From, to.Id, contact.State) { Rtt = contact.Rtt, Since = ClockAt(told.At), Why = contact.Why },
        ];
    }

    /// <summary>The contacts of those that answer, each with the time that its age names.</summary>
    private static IEnumerable<(PeerId From, Contact Contact, TimeSpan At)> Told(List<Seen> nodes) =>
        from node in nodes
        let sample = node.Current
        where sample is not null
        from contact in (sample.Figures.Details?.Contacts ?? []).DistinctBy(static contact => contact.Peer)
        select (node.Id, contact, sample.At - contact.Age);

    /// <summary>
    /// Whether a node is a dead one started again with a new key: it came after the other's last sign of life, does the same work, and
    /// is called the same. Where the name has died with it, work or address have to say so.
    /// </summary>
    private bool Replaces(Seen node, Seen dead, IReadOnlyDictionary<PeerId, string> names)
    {
        var (entry, old) = (node.Entry, dead.Entry);
        if (entry.StartedAt <= old.UpdatedAt || node.Current?.Figures.Uptime > now - dead.Sighting.Reach?.HeardAt
            || !entry.Tags.SetEquals(old.Tags) || !entry.Groups.SetEquals(old.Groups) || !entry.Streams.SetEquals(old.Streams))
            return false;
        if (node.Current?.Figures.Groups.Any(group => group.Keeping?.Voters is { } voters && voters.Contains(node.Id) && voters.Contains(dead.Id)) == true)
            return false;
        return names.TryGetValue(dead.Id, out var name)
            ? name == names.GetValueOrDefault(node.Id)
            : old.Tags.Count + old.Groups.Count + old.Streams.Count > 0 || entry.Address.EndPoints.Intersect(old.Address.EndPoints).Any();
    }

    private NodeView Complete(Seen node, EventBook events)
    {
        var ((entry, reach, path, rtt), current) = (node.Sighting, node.Current?.Figures);
        var view = node.View with
        {
            Address = entry.Address.EndPoints.OrderBy(static e => e.Address.GetAddressBytes().Length).FirstOrDefault()?.ToString(),
            StartedAt = entry.StartedAt,
            Configuration = node.Samples.Newest?.Figures.Details?.Configuration,
            Version = node.Samples.Newest?.Figures.Version,
        };
        if (reach?.SilenceAt(now) is not { } why)
        {
            return view with
            {
                Path = path,
                Rtt = rtt,
                Uptime = current?.Uptime ?? entry.UptimeAt(Now),
                Processor = current?.Details?.ProcessorTime > TimeSpan.Zero ? 100 * node.Samples.RateOf(static s => s.Figures.Details?.ProcessorTime.TotalSeconds) : null,
                Memory = current?.Details?.Memory is > 0 and var memory ? memory : null,
            };
        }

        // Of one that was silent before the watcher came others may know since when. If not, its entry is its last sign of life.
        var since = ClockAt(reach.AskedAt ?? now);
        if (reach.HeardAt is null && entry.UpdatedAt < since)
            since = events.LastOf(HappeningKind.Silent, node.Id) is { } noticed && ClockAt(noticed) is var at && at > entry.UpdatedAt && at < since ? at : entry.UpdatedAt;
        return view with { Silence = (since, why) };
    }
}
