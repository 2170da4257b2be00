using Mosaik.Diagnostics;
using Mosaik.Monitoring.Protocol.Details;
using Mosaik.Primitives;

namespace Mosaik.Monitoring.Protocol.Watching;

/// <summary>Builds the node and path views for one point in time, and provides shared helpers for the other view builders.</summary>
/// <param name="epoch">The wall-clock time at which the watcher's uptime was zero.</param>
/// <param name="now">The watcher's uptime.</param>
/// <param name="given">The names that the user has supplied, by id.</param>
internal sealed class Painter(DateTimeOffset epoch, TimeSpan now, IReadOnlyDictionary<UniqueId, string> given)
{
    /// <summary>Nodes are polled at different times, so observations that are closer together than this cannot be ordered.</summary>
    private static readonly TimeSpan Margin = TimeSpan.FromSeconds(1);

    public DateTimeOffset Now => epoch + now;

    /// <summary>Sums non-negative numbers without overflow, because nodes may report any value.</summary>
    public static long TotalOf(IEnumerable<long> numbers) =>
        numbers.Aggregate(0L, static (sum, number) => sum + Math.Min(number, long.MaxValue - sum));

    /// <summary>
    /// Returns a function that makes a name unique: it appends an id prefix to a duplicate name, and replaces an empty name with the id.
    /// </summary>
    public static Func<string, string, string> Distinct(IEnumerable<string> names)
    {
        var twice = names.CountBy(static name => name, StringComparer.Ordinal).Where(static name => name.Value > 1)
            .Select(static name => name.Key).ToHashSet(StringComparer.Ordinal);
        return (name, id) => name.Length == 0 ? id : twice.Contains(name) ? $"{name}-{id[..4]}" : name;
    }

    public DateTimeOffset ClockAt(TimeSpan time) => epoch + time;

    /// <summary>Returns the first reported name, or else the name that the user has supplied, or else an empty string.</summary>
    public string NameOf(UniqueId? id, IEnumerable<string?> reported) =>
        reported.FirstOrDefault(static name => name?.Length > 0) ?? (id is { } known ? given.GetValueOrDefault(known) : null) ?? "";

    /// <summary>Returns a node's state according to the watcher's own polling.</summary>
    public NodeState StateOf(Sighting sighting, NodeSamples samples) => sighting.Reach switch
    {
        { } reach when reach.SilenceAt(now) is not null => NodeState.Silent,
        { IsMute: true } => NodeState.Mute,
        { HeardAt: not null } when samples.Newest is not null => NodeState.Up,
        _ => NodeState.Unknown,
    };

    /// <summary>Whether a graceful departure of the node was reported, and the watcher has received nothing from the node since.</summary>
    public bool HasLeft(Seen node, EventBook events) => events.LastOf(HappeningKind.Left, node.Id) + Margin is { } at
        && (node.Sighting.Reach?.HeardAt is { } heardAt ? at > heardAt : ClockAt(at) > node.Entry.UpdatedAt);

    /// <summary>Completes the views of the nodes. Omits nodes that have left, and crashed nodes that a new process has replaced.</summary>
    /// <param name="listed">The nodes, with their number and the state from <see cref="StateOf"/>.</param>
    /// <param name="names">The known node names.</param>
    /// <param name="events">The events that the nodes have reported.</param>
    public List<Seen> Nodes(List<Seen> listed, IReadOnlyDictionary<PeerId, string> names, EventBook events)
    {
        var heardByOthers = Told(listed).Where(static reported => reported.Contact.State is ContactState.Direct or ContactState.Relayed)
            .ToLookup(static reported => reported.Contact.Peer, static reported => reported.At);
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
    /// Returns the paths between the nodes. A failing path is omitted until the watcher has checked its target after the failure, because
    /// the target may have crashed.
    /// </summary>
    public List<PathView> Paths(List<Seen> nodes)
    {
        var byId = nodes.ToDictionary(static node => node.Id);
        return
        [
            .. from reported in Told(nodes)
               let contact = reported.Contact
               let to = byId.GetValueOrDefault(contact.Peer)
               where to is not null && to.Id != reported.From && contact.State != ContactState.Asked
               where contact.State == ContactState.Silent
                   ? to.View.State is NodeState.Silent or NodeState.Unseen || to.Sighting.Reach?.HeardAt > reported.At + Margin
                   : to.View.State != NodeState.Silent
               select new PathView(reported.From, to.Id, contact.State) { Rtt = contact.Rtt, Since = ClockAt(reported.At), Why = contact.Why },
        ];
    }

    /// <summary>Returns the probe results of the responsive nodes, with each age converted to the watcher's uptime.</summary>
    private static IEnumerable<(PeerId From, Contact Contact, TimeSpan At)> Told(List<Seen> nodes) =>
        from node in nodes
        let sample = node.Current
        where sample is not null
        from contact in (sample.Figures.Details?.Contacts ?? []).DistinctBy(static contact => contact.Peer)
        select (node.Id, contact, sample.At - contact.Age);

    /// <summary>
    /// Whether a node is a restart of a crashed node with a new identity: it started after the crashed node was last seen, and has the same
    /// tags, groups, streams and name. If the old name is unknown, they must share at least one tag, group, stream or address.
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

        // If the outage started before the watcher did, use another node's event as its start, or else the last update of the peer entry.
        var since = ClockAt(reach.AskedAt ?? now);
        if (reach.HeardAt is null && entry.UpdatedAt < since)
            since = events.LastOf(HappeningKind.Silent, node.Id) is { } noticed && ClockAt(noticed) is var at && at > entry.UpdatedAt && at < since ? at : entry.UpdatedAt;
        return view with { Silence = (since, why) };
    }
}
