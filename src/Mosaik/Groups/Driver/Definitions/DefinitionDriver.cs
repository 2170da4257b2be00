using Mosaik.Groups.Backups.Driver;
using Mosaik.Groups.Driver.Bonds;
using Mosaik.Groups.Persistence.Driver;
using Mosaik.Groups.Protocol.Definitions;
using Mosaik.Groups.Protocol.Raft;

namespace Mosaik.Groups.Driver.Definitions;

/// <summary>
/// Determines which group this node joins for a definition (a group's name and configuration). Passes the groups with the same name on disk
/// and on peers to the <see cref="DefinitionResolver"/>, and announces the result in the local peer entry. Used only on the group's event
/// loop.
/// </summary>
internal sealed class DefinitionDriver(GroupContext context, GroupListing listing)
{
    private readonly DefinitionResolver _resolver = new(listing.Definition, listing);
    private readonly StoredGroupTracker _storedGroups = new(listing.Definition);
    private List<GroupSighting> _peers = [];
    private (long Peers, int Siblings, LocalProgress Progress)? _lastInputs;
    private (bool IsListed, SightingFacts Facts, Resolution Group)? _announced;
    private GroupSuspension? _mismatch;
    private BootstrapGuard? _bootstrap;

    /// <summary>The groups with the same name in the data directory, or null until the directory has been scanned.</summary>
    public DirectoryScan? Scan { get; set; }

    public Resolution Resolution => _resolver.Current;

    /// <summary>The conflict with another definition or cluster; null if there is none.</summary>
    public GroupSuspension? Conflict { get => _mismatch ?? field; private set; }

    /// <summary>Whether this voter may bootstrap the group. Null once the log contains a voter set.</summary>
    public BootstrapDecision? Bootstrap { get; private set; }

    /// <summary>When <see cref="Advance"/> has to be called again.</summary>
    public TimeSpan NextDeadline => _bootstrap?.NextDeadline ?? TimeSpan.MaxValue;

    /// <summary>The announcement that a node publishes as soon as it opens a group.</summary>
    public static GroupSighting? FirstAnnouncement(GroupDefinition definition, GroupOptions options, bool isStored) => Describe(
        options,
        new GroupSighting(definition.Id, definition.Safety, SightingFacts.None) { Description = definition.Description },
        (isStored ? SightingFacts.Opening : SightingFacts.None) | (options.Role == GroupRole.Learner ? SightingFacts.None : SightingFacts.Voter));

    public static LocalProgress ProgressOf(RaftCore core, GroupContext context) => !core.LogPosition.Index.IsZero ? LocalProgress.HasEntries
        : !context.RequiresQuorum && !core.Term.IsZero ? LocalProgress.Bootstrapped
        : LocalProgress.None;

    /// <summary>Resolves the group to join and updates the context's group id. It is called before the Raft core starts.</summary>
    public void Prepare()
    {
        (_bootstrap, Bootstrap, _lastInputs) = (null, null, null);
        Resolve(LocalProgress.None);
        if (Resolution.Id == context.GroupId || !listing.TryMove(Resolution.Id))
            return;
        context.MoveTo(Resolution.Id, Resolution.Safety);
        if (Resolution.Id != listing.Definition.Id)
            DefinitionsLog.Adopted(context.Logger, context.GroupId, context.Options.Safety.Text, context.Safety.Text);
    }

    /// <summary>
    /// Updates the resolution and the bootstrap decision. It runs before the Raft timers, so that no election starts on stale information.
    /// </summary>
    public void Advance(RaftCore core, BondManager bonds, GroupRestore? restore)
    {
        var progress = ProgressOf(core, context);
        Resolve(progress);
        if (!context.RequiresQuorum || !core.IsVoter || core.CurrentVoters.Count > 0 || context.IsSuspended)
        {
            var isOutside = !context.RequiresQuorum && progress == LocalProgress.None && !context.Node.Cluster.AllowsBootstrap(requiresQuorum: false);
            (_bootstrap, Bootstrap) = (null, isOutside ? BootstrapDecision.OutsideCluster : null);
            return;
        }

        Bootstrap = (_bootstrap ??= new BootstrapGuard(context)).Evaluate(Resolution, _peers, Scan?.SeedMembers ?? [], bonds, restore?.GetVerdict());
        if (progress == LocalProgress.HasEntries)
            Bootstrap = Bootstrap with { ConvertsSeed = false }; // another node has converted the old data, and this node is receiving it
    }

    /// <summary>Updates the local peer entry after a loop iteration, if the member's state has changed.</summary>
    /// <param name="core">The Raft core.</param>
    /// <param name="isStored">Whether the member keeps its log on disk.</param>
    public void Announce(RaftCore core, bool isStored)
    {
        // Only a voter confirms the cluster id. A non-voter may be reading another service's group, which does not prove that this service
        // still has its own data.
        if (context.RequiresQuorum && !context.IsSuspended && core is { IsVoter: true, Online: true, Voters.Count: > 0, Leader: { } leader })
            context.Node.Cluster.OnGroupOnline(leader);
        var hasEntries = !core.LogPosition.Index.IsZero;
        var isBootstrapped = context.RequiresQuorum ? core.Voters.Count > 0 : hasEntries || !core.Term.IsZero;
        var facts = (isBootstrapped ? SightingFacts.Bootstrapped : SightingFacts.None)
            | (isStored && hasEntries ? SightingFacts.Stored : SightingFacts.None)
            | (!context.RequiresQuorum || core.IsVoter ? SightingFacts.Voter : SightingFacts.None);
        if (_announced is var (wasListed, before, group) && wasListed != context.IsSuspended && before == facts && group == Resolution)
            return;
        _announced = (!context.IsSuspended, facts, Resolution);
        var isAnchor = context.FollowsReplicas && facts.HasFlag(SightingFacts.Bootstrapped) && Conflict is null;
        listing.Announce(!context.IsSuspended, Announcement(facts), isAnchor);
    }

    private static GroupSighting? Describe(GroupOptions options, GroupSighting group, SightingFacts facts) => options.IsPlain ? null : group with
    {
        Facts = facts | (options.AllowEmptyStart ? SightingFacts.AllowsEmptyStart : SightingFacts.None),
        Description = options.Collection is { IsReported: false } ? "" : group.Description,
    };

    private GroupSighting? Announcement(SightingFacts facts)
    {
        const SightingFacts OnDisk = SightingFacts.Bootstrapped | SightingFacts.Stored;
        var own = new GroupSighting(context.GroupId, context.Safety, facts) { Description = listing.Definition.Description };
        var stored = Scan?.Groups.FirstOrDefault(s => s.Id == own.Id && s.Has(OnDisk));
        facts |= stored is not null || context.Layouts is { RefusesDirectory: true } ? OnDisk : SightingFacts.None;
        if (!context.IsSuspended)
            return Describe(context.Options, own with { Seed = facts.HasFlag(SightingFacts.Bootstrapped) ? null : Resolution.Seed?.Seed }, facts);

        // Announce stored data even while suspended. A replica with an empty disk must learn that the data exists, even if no node is
        // serving it.
        if (Resolution.Conflict is { Peer: null } other)
            return Describe(context.Options, other, OnDisk | SightingFacts.Voter | SightingFacts.Suspended);
        return (facts & OnDisk) == OnDisk ? Describe(context.Options, own, facts | SightingFacts.Suspended) : null;
    }

    private void Resolve(LocalProgress progress)
    {
        var peers = context.Node.Definitions.Peers;
        if (progress == LocalProgress.None)
            context.Node.Cluster.Refresh(); // refresh now, because catalog notifications reach the groups with a delay
        _mismatch = context.Node.Cluster.Mismatch;
        var inputs = (peers.Version, listing.SiblingsOpened, progress);
        if (inputs == _lastInputs || context.Options.IsPlain)
            return;
        _lastInputs = inputs;
        _peers = peers.Find(listing.Definition, includeInferred: progress == LocalProgress.None || Conflict is not null);
        if (progress == LocalProgress.None && context.Options.Safety is Safety.MajorityProfile)
            _peers = _storedGroups.AddRemembered(_peers);

        // A new replica that has a collection secret must not start empty while other replicas still store the collection without a secret.
        if (progress == LocalProgress.None && context.Node.Policy.IsStrict && listing.Definition.FamilyWithoutSecret is { } family)
            _peers = [.. _peers, .. peers.Find(listing.Definition with { Family = family }, includeInferred: false)];
        var before = Resolution;
        if (_resolver.Resolve(Scan?.Groups ?? [], _peers, progress) is var after && after.Conflict != before.Conflict)
            Conflict = after.Conflict is { } other ? ConflictText.Of(listing.Definition, other, context.Options.ConflictFix) : null;
    }
}
