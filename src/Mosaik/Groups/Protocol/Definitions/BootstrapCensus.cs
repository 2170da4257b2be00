using Mosaik.Groups.Protocol.Raft.Voting;
using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Definitions;

/// <summary>
/// What a voter knows about a group with a quorum that it has not seen bootstrapped, and what it may do with that knowledge
/// (docs/protocol/definitions.md#bootstrapping).
/// </summary>
internal sealed record BootstrapCensus
{
    /// <summary>The local node.</summary>
    public required PeerId Self { get; init; }

    /// <summary>The configured definition.</summary>
    public required GroupDefinition Definition { get; init; }

    /// <summary>The group that the node has joined.</summary>
    public required Resolution Group { get; init; }

    /// <summary>The groups of the family on peers that may still be alive.</summary>
    public required IReadOnlyList<GroupSighting> Peers { get; init; }

    /// <summary>The bonded voters.</summary>
    public required IReadOnlyCollection<PeerId> Bonded { get; init; }

    /// <summary>The peers that may have a later seed than this node, as long as it waits for them.</summary>
    public IReadOnlyCollection<PeerId> Awaited { get; init; } = [];

    /// <summary>
    /// The name of the node's anchor group while the node has not exchanged catalogs with a quorum of that group; otherwise null.
    /// </summary>
    public string? UnconfirmedAnchor { get; init; }

    /// <summary>Whether the node is the only voter of its anchor, has restarted, and has not yet reached the peers that it may have confirmed before.</summary>
    public bool HasRestartedAlone { get; init; }

    /// <summary>The number of voters that bootstrapping needs.</summary>
    public int Needed => BootstrapQuorum.FoundersOf(Group.Safety.RosterSize, (Group.Safety as Safety.MajorityProfile)?.Members ?? 0);

    /// <summary>Decides what the voter may do.</summary>
    public BootstrapVerdict Judge()
    {
        var members = Peers.Where(s => s.Id == Group.Id && s.Has(SightingFacts.Voter)).ToList();
        if (members.Find(static s => s.Has(SightingFacts.Bootstrapped | SightingFacts.Stored)) is { } holder)
            return new(BootstrapPermit.Refuse, $"{holder.Peer:N} has its data on disk, and this node waits for a leader that has it");
        if (Peers.FirstOrDefault(s => s.Id == Group.Id && s.Has(SightingFacts.Stored | SightingFacts.Suspended)) is { } keeper)
        {
            return new(BootstrapPermit.Refuse,
                $"{keeper.Peer:N} has its data on disk but is stopped or does not have it open; open it there, or set AllowEmptyStart to start it empty");
        }

        if (Group.Id != Definition.Id && Group.Seed is null)
            return new(BootstrapPermit.Refuse, "it exists on other nodes, and this node waits for a leader that has its data");
        var isSeeded = Group.Seed is not null || members.Exists(static s => s.Seed is not null);
        var waiting = isSeeded ? BootstrapPermit.Refuse : BootstrapPermit.Wait;
        if (Bonded.Count + 1 < Needed)
            return new(waiting, null);
        if (Peers.FirstOrDefault(static s => s.Has(SightingFacts.Opening)) is { } opening)
            return new(waiting, $"{opening.Peer:N} is still reading its data directory");
        if (FindSmallerVariant() is { } smaller)
            return new(waiting, $"{smaller.Peer:N} is bootstrapping it with {smaller.Safety?.Text}");
        var expected = members.Select(static s => s.Peer).OfType<PeerId>().Union(Bonded).Union(Awaited).ToList();
        var missing = expected.Except(Bonded).ToList();
        if (isSeeded)
            return JudgeSeeds(members, missing);
        if (UnconfirmedAnchor is { } anchor)
            return new(waiting, $"bootstrapping it needs a quorum of \"{anchor}\", which rules out a second group in a network partition");
        if (HasRestartedAlone)
            return new(waiting, "this node has restarted and has not reached its configured peers, one of which may have bootstrapped it");
        if (expected.Count + 1 <= (2 * Needed) - 1)
            return new(BootstrapPermit.Bounded, null);
        return missing.Count == 0 ? new(BootstrapPermit.Unanimous, null) : new(waiting, FormattableString.Invariant(
            $"{expected.Count + 1} replicas have it open, so bootstrapping needs all of them, and {Names(missing)} cannot be reached; restore ")
            + FormattableString.Invariant(
                $"the connection, or set Safety to Majority:{Group.Safety.RosterSize}:{expected.Count + 1} so that more than half are enough"));
    }

    private static string Names(List<PeerId> peers) =>
        string.Join(", ", peers.Take(3).Select(static p => p.ToString("N", null))) + (peers.Count > 3 ? " and others" : "");

    /// <summary>Of two voter counts that both have enough replicas, the smaller one bootstraps and the other one joins it.</summary>
    private GroupSighting? FindSmallerVariant() => Peers
        .Where(s => s.Has(SightingFacts.Voter) && s.Safety is { RosterSize: > 0 and var size } && size < Group.Safety.RosterSize
            && Definition.IsVariant(s) && !s.Has(SightingFacts.Bootstrapped))
        .GroupBy(static s => s.Id)
        .FirstOrDefault(static g => g.Count() >= g.First().Safety?.RosterSize)?.First();

    private BootstrapVerdict JudgeSeeds(List<GroupSighting> members, List<PeerId> missing)
    {
        if (missing.Count > 0)
            return new(BootstrapPermit.Refuse, $"this node waits for {Names(missing)}, which may have later data from the time without Replicas");
        var isLatest = Group.Seed?.Seed is { } own && members.TrueForAll(s => s.Seed is not { } seed || seed < own || (seed == own && s.Peer > Self));
        return new(BootstrapPermit.Refuse, "the replica with the latest data from the time without Replicas is converting it") { Converts = isLatest };
    }
}

/// <summary>What a voter may do about a group that it has not seen bootstrapped.</summary>
/// <param name="Permit">What consensus may do.</param>
/// <param name="Reason">What the voter waits for, as a clause; null if it waits for nothing but enough voters.</param>
internal sealed record BootstrapVerdict(BootstrapPermit Permit, string? Reason)
{
    /// <summary>Whether this node converts its seed and becomes the first voter.</summary>
    public bool Converts { get; init; }
}
