using Mosaik.Groups.Protocol.Definitions;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Primitives;

namespace Mosaik.Groups.Driver.Definitions;

/// <summary>
/// Determines which group this node joins for a definition (a group's name and configuration). Used only on the group's event loop.
/// </summary>
/// <remarks>
/// <para>A group's id is derived from its configuration. Changing the voter count of "orders" from 3 to 5 would therefore silently create a
/// second, empty group. To prevent that, this class looks for <i>siblings</i>: groups with the same name.</para>
/// <para>1. Resolve: passes the siblings on disk and on peers to the <see cref="DefinitionResolver"/>. The resolver picks the group to
/// join, or reports a conflict. A conflict <i>suspends</i> this node, which then takes no part in the group.</para>
/// <para>2. Announce: publishes the group's state in this node's peer entry, which discovery gossips to all nodes.</para>
/// </remarks>
/// <param name="context">The group's options and current id.</param>
/// <param name="registration">The group's record in the node's list of open groups.</param>
/// <param name="conversion">Merges the data from the time without a quorum.</param>
internal sealed class DefinitionDriver(GroupContext context, OpenGroupRegistration registration, ConversionDriver conversion)
{
    private readonly DefinitionResolver _resolver = new(context.Definition, registration);
    private readonly StoredGroupTracker _storedGroups = new(context.Definition);
    private (long PeersVersion, int SiblingOpenCount, LocalProgress Progress, bool IsStarted, DatumFormat? BackupFormat)? _lastInputs; // Resolve skips unchanged inputs
    private (bool IsListed, GroupStateFlags Flags, ResolvedGroup Group, (LogCursor, ulong)? MergePosition)? _lastAnnouncement;
    private GroupSuspension? _clusterMismatch;
    private List<DiscoveredGroup> _suspendedPeers = []; // already reported
    private bool _hasFollowedWriters;
    private List<UniqueId>? _otherOptions; // the other families of OptionVariants, while the member is empty

    /// <summary>The groups with the same name in the data directory, or null until the directory has been scanned.</summary>
    public DirectoryScan? Scan { get; set; }

    /// <summary>The groups with the same name that peers announce.</summary>
    public List<DiscoveredGroup> PeerGroups { get; private set; } = [];

    public ResolvedGroup Resolution => _resolver.Current;

    /// <summary>The format to which the member must change before it can be resolved, or null.</summary>
    public DatumFormat? RequiredFormat { get; private set; }

    public bool IsRunningSource => conversion.IsRunningSource;

    /// <summary>The conflict with another definition or cluster; null if there is none.</summary>
    public GroupSuspension? Conflict { get => _clusterMismatch ?? field; private set; }

    /// <summary>
    /// The announcement that a node publishes as soon as it opens a group. If the group has a directory (<paramref name="isStored"/>), the
    /// Opening flag tells peers that the node has yet to read it.
    /// </summary>
    public static DiscoveredGroup? CreateInitialAnnouncement(GroupDefinition definition, GroupOptions options, bool isStored) => ApplyOptions(
        options,
        new DiscoveredGroup(definition.Id, definition.Safety, GroupStateFlags.None) { Description = definition.Description },
        FlagIf(isStored, GroupStateFlags.Opening) | FlagIf(options is { Role: not GroupRole.Learner, Follower: null }, GroupStateFlags.Voter));

    /// <summary>Returns how far the local member has come. A group without a quorum is bootstrapped once it has a Raft term.</summary>
    public static LocalProgress GetProgress(RaftCore core, GroupContext context)
    {
        if (!core.LogPosition.Index.IsZero)
            return LocalProgress.HasEntries;
        return !context.RequiresQuorum && !core.Term.IsZero ? LocalProgress.Bootstrapped : LocalProgress.None;
    }

    /// <summary>Resolves the group to join and updates the context's group id. It is called before the Raft core starts.</summary>
    public void Prepare()
    {
        _lastInputs = null;
        Resolve(LocalProgress.None, isStarted: false);
        if (Resolution.Id == context.GroupId || !context.NodeContext.Definitions.TryChangeId(registration, Resolution.Id))
            return;
        context.ChangeGroupId(Resolution.Id, Resolution.Safety);
        if (Resolution.Id != context.Definition.Id)
            DefinitionsLog.AdoptedExistingSettings(context.Logger, context.GroupId, context.Options.Safety.SettingValue, context.Safety.SettingValue);
    }

    /// <summary>Updates the resolution from the peers' latest announcements.</summary>
    public void Advance(RaftCore core) => Resolve(GetProgress(core, context), isStarted: true);

    /// <summary>
    /// Updates the local peer entry after a loop iteration, if the member's state has changed.
    /// </summary>
    public void Announce(RaftCore core, bool isStored, bool mayRestore)
    {
        // Tell the node that it has found its cluster. Only a voter may do so: a non-voter may be reading another service's group, which
        // does not prove that this service still has its own data.
        if (context is { RequiresQuorum: true, IsSuspended: false, DirectoryLock: null } && core is { CanVote: true, IsOnline: true, Voters.Count: > 0, Leader: { } leader })
            context.NodeContext.Cluster.OnGroupOnline(leader, isStored);
        var hasEntries = !core.LogPosition.Index.IsZero;
        var isBootstrapped = context.RequiresQuorum ? core.Voters.Count > 0 : hasEntries || !core.Term.IsZero;
        var flags = FlagIf(isBootstrapped, GroupStateFlags.Bootstrapped)
            | FlagIf(isStored && hasEntries, GroupStateFlags.Stored)
            | conversion.Flags
            | FlagIf(context.Statistics.IsLagging, GroupStateFlags.Lagging)
            | FlagIf(mayRestore && !isBootstrapped && core.CanVote, GroupStateFlags.AwaitsRestore)
            | FlagIf(!context.RequiresQuorum || core.CanVote, GroupStateFlags.Voter);
        if (!hasEntries && context.Options.Follower is not null)
            flags = GroupStateFlags.None; // the guess of a reader that started first must not suspend writers with other settings
        var isListed = !context.IsSuspended; // whether the peer entry names this node as a member
        var announcement = (isListed, flags, Resolution, conversion.Position);
        if (announcement == _lastAnnouncement)
            return;
        _lastAnnouncement = announcement;

        // To keep the minority side of a partition from creating groups, the node must first reach the quorum of one existing group, its anchor.
        // Groups that are sized by the Replicas setting qualify, because they all run on the same nodes.
        var canBeAnchor = context.UsesReplicasSetting && isBootstrapped && Conflict is null;
        context.NodeContext.Definitions.UpdatePeerEntry(registration, isListed, CreateAnnouncement(flags), canBeAnchor);
    }

    private static GroupStateFlags FlagIf(bool condition, GroupStateFlags flag) => condition ? flag : GroupStateFlags.None;

    // Returns null on a node that emulates the Rust implementation, which announces no definitions.
    private static DiscoveredGroup? ApplyOptions(GroupOptions options, DiscoveredGroup group, GroupStateFlags flags) =>
        options.DisablesExtensions ? null : group with
        {
            Flags = flags | FlagIf(options.AllowEmptyStart, GroupStateFlags.AllowsEmptyStart),
            Description = options.Collection is { IsReported: false } ? "" : group.Description, // such a collection's name must not be shared
        };

    private DiscoveredGroup? CreateAnnouncement(GroupStateFlags flags)
    {
        const GroupStateFlags OnDisk = GroupStateFlags.Bootstrapped | GroupStateFlags.Stored;
        var localGroup = new DiscoveredGroup(context.GroupId, context.Safety, flags) { Description = context.Definition.Description };

        // If the scan has found a conflict, its list also includes this group, provided that this group is on disk.
        var storedGroup = Scan?.ConflictingGroups.FirstOrDefault(s => s.Id == localGroup.Id && s.HasFlags(OnDisk));
        if (storedGroup is not null || context.Layouts is { IsDirectoryIncompatible: true })
            flags |= OnDisk; // the directory has data, even if this node has not opened it or cannot read its types
        if (!context.IsSuspended)
        {
            // Until the group exists, tell the peers where this node's conversion source ends, so that the most recent source is chosen.
            if (!flags.HasFlag(GroupStateFlags.Bootstrapped) && Resolution.ConversionSource is { ConversionSourceEnd: { } storedEnd } source)
            {
                var (end, origin) = conversion.Position ?? (storedEnd, source.ConversionOrigin);
                localGroup = localGroup with { ConversionSourceEnd = end, ConversionOrigin = origin };
            }

            return ApplyOptions(context.Options, localGroup, flags);
        }

        // Announce stored data even while suspended. A replica with an empty disk must learn that the data exists, even if no node is
        // serving it.
        if (Resolution.Conflict is { Peer: null } conflictingGroup) // the sibling is on this node's disk
            return ApplyOptions(context.Options, conflictingGroup, OnDisk | GroupStateFlags.Voter | GroupStateFlags.Suspended);
        if ((flags & OnDisk) == OnDisk)
            return ApplyOptions(context.Options, localGroup, flags | GroupStateFlags.Suspended);

        // Without other flags, the announcement affects no decision. It lets the members of the existing group report the conflict too.
        return Resolution.Conflict is null ? null : ApplyOptions(context.Options, localGroup, GroupStateFlags.Suspended);
    }

    private bool TryFollowWriters(LocalProgress progress)
    {
        if (progress == LocalProgress.HasEntries || context.Options.Follower is not { } follower)
            return false;
        var localGroups = context.NodeContext.Definitions.FindLocalSiblings(registration);
        return WriterDefinitions.Choose(context.Definition, Scan?.ConflictingGroups ?? [], [.. PeerGroups, .. localGroups]) is { } group
            && follower.TryFollow(group);
    }

    private void ReportSuspendedPeers()
    {
        var suspended = PeerGroups.FindAll(group => group.Id != context.GroupId && group.Flags == GroupStateFlags.Suspended);
        foreach (var group in suspended.Except(_suspendedPeers))
        {
            var theirs = ConflictText.DescribeSettings(group.Description, group.Safety);
            var ours = ConflictText.DescribeSettings(context.Definition.Description, context.Safety);
            DefinitionsLog.PeerSuspendedByConflict(
                context.Logger, context.GroupId, group.Peer.GetValueOrDefault(), theirs, ours == theirs ? "another key or other options" : ours);
        }

        _suspendedPeers = suspended;
    }

    /// <summary>Whether a stored group of another family is unrelated to this group, because a peer runs both.</summary>
    private bool RunsSideBySideOnPeer(DiscoveredGroup stored) =>
        stored.IsEarlierDefinition
        && PeerGroups.Exists(group => group is { Peer: { } peer } && group.HasFlags(GroupStateFlags.Bootstrapped)
            && context.Definition.MatchesIgnoringSafety(group) && context.NodeContext.Definitions.PeerDefinitionCache.IsMember(peer, stored.Id));

    /// <summary>Returns the peers' groups that have this group's key and signature, but another family. A host's family already includes them.</summary>
    private List<DiscoveredGroup> FindOtherFamiliesOnPeers(bool isNew)
    {
        if (context is not { Variants: { } variants, Options.IsHosted: false })
            return [];
        var (definition, peers) = (context.Definition, context.NodeContext.Definitions.PeerDefinitionCache);

        // Other options only keep a new group from starting empty. Groups that both exist may share their key on purpose.
        _otherOptions = !isNew ? null : _otherOptions ?? [.. variants.Enumerate().Select(static variant => variant.Family).Distinct().Where(family => family != definition.Family)];
        var hosted = peers.Find(variants.HostedFamily).Where(group => group.Id != context.GroupId && group.Safety != Safety.Available);
        return
        [
            .. hosted.Select(group => Describe(group, NameRelation.HostedGroup)),
            .. (_otherOptions ?? []).SelectMany(peers.Find).Select(group => Describe(group, NameRelation.OtherOptions)),
        ];

        DiscoveredGroup Describe(DiscoveredGroup group, NameRelation relation) => group with
        {
            Record = new(
                relation, DataPlace.Peer, $"{group.Peer:N} has a group with the same key and Signature, but with other options or another format",
                "use the options and the format of that peer, or set AllowEmptyStart if the groups are separate"),
        };
    }

    /// <summary>Reports a peer's group that does not prevent this group from running.</summary>
    private void TrackUnopenedOnPeers(List<DiscoveredGroup> related)
    {
        var unopened = related.FindAll(group => group.HasFlags(GroupStateFlags.Bootstrapped)
            && !PeerGroups.Exists(own => own.Peer == group.Peer && own.Id == context.GroupId));
        context.UnopenedData.Track(DataPlace.Peer, () => NameCore.Decide(
            context.Definition.AllowsEmptyStart, unopened.Where(group => !registration.WasOpen(group.Id)).Select(static group => group.Record).OfType<NameRecord>()));
    }

    // Until the member is started, the progress does not reflect its directory.
    private void Resolve(LocalProgress progress, bool isStarted)
    {
        var peers = context.NodeContext.Definitions.PeerDefinitionCache;
        if (progress == LocalProgress.None)
            context.NodeContext.Cluster.Refresh(); // refresh now, because catalog notifications reach the groups with a delay
        _clusterMismatch = context.NodeContext.Cluster.MismatchSuspension;
        var inputs = (peers.Version, registration.SiblingOpenCount, progress, isStarted, context.FormatSwitch?.BackupFormat);
        if (inputs == _lastInputs || context.Options.DisablesExtensions)
            return;
        _lastInputs = inputs;

        // Some peers list only group ids, without definitions. Their siblings are inferred by computing the ids that a sibling could have.
        PeerGroups = peers.Find(context.Definition, includeInferred: progress == LocalProgress.None || Conflict is not null);
        if (progress == LocalProgress.None) // this member is still empty, so look further for existing data
        {
            if (context.Options.Safety is Safety.MajorityProfile)
                PeerGroups = _storedGroups.MergeRememberedGroups(PeerGroups); // adds the groups on the disks of stopped peers

            // Siblings are found by their shared Family id. Giving a collection a secret changes that id, but other replicas may still store
            // the data without the secret.
            if (context.Definition.FamilyWithoutSecret is { } family && IsConflict(NameRelation.WithoutSecret))
                PeerGroups = [.. PeerGroups, .. peers.Find(context.Definition with { Family = family }, includeInferred: false)];
        }

        RequiredFormat = context.FormatSwitch?.FindRequiredFormat(progress, Scan?.ConflictingGroups ?? [], PeerGroups, registration);
        if (RequiredFormat is not null)
            return; // the member restarts

        _hasFollowedWriters = _hasFollowedWriters || TryFollowWriters(progress);
        if (_hasFollowedWriters)
            return; // this group is closing

        var isNew = isStarted && progress == LocalProgress.None
            && !PeerGroups.Exists(group => group.Id == context.GroupId && group.HasFlags(GroupStateFlags.Bootstrapped));
        var related = FindOtherFamiliesOnPeers(isNew);
        var peerGroups = related.Count == 0 ? PeerGroups : [.. PeerGroups, .. related.Where(group => group.Record is { } record && IsConflict(record.Relation))];

        var previous = Resolution;
        var current = _resolver.Resolve([.. (Scan?.ConflictingGroups ?? []).Where(stored => !RunsSideBySideOnPeer(stored))], peerGroups, progress);
        if (current.Conflict is null && isStarted && related.Count > 0)
            TrackUnopenedOnPeers(related);
        if (current.Conflict is null && progress != LocalProgress.None)
            ReportSuspendedPeers();
        if (current.Conflict == previous.Conflict)
            return;
        if (current.Conflict is not null)
            context.NodeContext.Definitions.OnConflict(registration);
        Conflict = current.Conflict is { } sibling
            ? ConflictText.CreateSuspension(context.Definition, sibling, context.Options.ConflictFix)
            : null;

        bool IsConflict(NameRelation relation) => context.Definition.Judge(relation) == NameAnswer.Conflict;
    }
}
