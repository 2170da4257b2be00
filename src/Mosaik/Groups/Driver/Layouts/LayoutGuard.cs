using Mosaik.Discovery;
using Mosaik.Groups.Driver.Bonds;
using Mosaik.Groups.Protocol.Bonds;
using Mosaik.Groups.Protocol.Definitions;
using Mosaik.Groups.Protocol.Layouts;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Postcard.Layouts;
using Mosaik.Primitives;

namespace Mosaik.Groups.Driver.Layouts;

/// <summary>
/// Prevents this node from misreading data that another application release has written. Compares the layouts (serialization schemas) of
/// the local types with the layouts on disk, in backups and in a peer's handshake (<see cref="LayoutClaim"/>). Compatible layouts are merged.
/// </summary>
/// <remarks>
/// <para>An incompatible data directory suspends this node, which then takes no part in the group. An incompatible peer is refused, and the
/// less established node is suspended, such as the node without log entries (docs/protocol/layouts.md#groups).</para>
/// <para>Used only on the group's event loop, except for <see cref="Members"/> and <see cref="FindRefusal"/>.</para>
/// </remarks>
internal sealed partial class LayoutGuard(GroupContext context, GroupLayouts localLayouts)
{
    private GroupId _group = context.GroupId;
    private LayoutRecord _merged = new(localLayouts.Data); // the record without its AppliedRelease
    private string? _lastLoggedConflict;

    // The peer process (peer id and start time) whose exit will resolve the conflict. Null if there is no conflict or the conflict is
    // permanent.
    private (PeerId Peer, long Start)? _conflictingProcess;

    /// <summary>The layout of the group's log entries: the local layout, merged with the compatible layouts on disk and on peers.</summary>
    public LayoutRecord Record { get; private set; } = new(localLayouts.Data);

    /// <summary>The layouts of this release's own types.</summary>
    public GroupLayouts Local => localLayouts;

    /// <summary>The type conflict that suspends this node, or null.</summary>
    public GroupSuspension? Conflict { get; private set; }

    /// <summary>Whether the conflict is with the data in this node's own directory. If so, the directory is not opened.</summary>
    public bool IsDirectoryIncompatible { get; private set; }

    /// <summary>Tracks what the members with other, compatible releases cannot decode.</summary>
    public MemberTypeCompatibility Members { get; } = new();

    /// <summary>Creates the guard for a group, or returns null if the group's types are not checked.</summary>
    public static LayoutGuard? Create(GroupContext context, GroupLayouts? layouts)
    {
        if (layouts is null || context.Options.DisablesExtensions) // layouts are a .NET extension of the Rust protocol
            return null;
        SchemaLog.WarnIfOmitted(context.Logger, layouts.Data, layouts.JsonQuery);
        if (layouts.Data.Encoded.Length <= GroupLayouts.MaxBytes)
            return new LayoutGuard(context, layouts);
        LayoutsLog.TooLarge(context.Logger, context.GroupId, layouts.Data.Encoded.Length);
        return null;
    }

    /// <summary>Resets the guard if the group id has changed. Called before the Raft core starts.</summary>
    public void ResetIfGroupChanged()
    {
        _isCatchingUp = true;
        if (_group == context.GroupId)
            return;
        _group = context.GroupId;
        SetRecord(new(localLayouts.Data), AppliedRelease.None);
        IsDirectoryIncompatible = false;
        SetConflict(null);
    }

    /// <summary>
    /// Compares the layout of a directory's log entries with this release's layout, and returns false if this release would misread them.
    /// Runs on a disk worker thread while the loop waits.
    /// </summary>
    public bool AcceptStoredLayout(Layout storedLayout)
    {
        if ((_merged.Layout.FindConflict(storedLayout, keysMayGrow: true) ?? CheckJson(storedLayout)) is { } conflict)
        {
            SetConflict(CreateSuspension("its data directory was written by a release", conflict));
            IsDirectoryIncompatible = true;
        }
        else
        {
            AddToRecord(storedLayout, ReadApplied(storedLayout, mayBeLenient: true));
        }

        return !IsDirectoryIncompatible;
    }

    public void LogUnreadableLayout(string directory) => LayoutsLog.Unreadable(context.Logger, _group, directory);

    /// <summary>Returns why this release would misread a backup with the given layout, or null if the layout is compatible or unknown.</summary>
    public string? FindBackupConflict(string? layout) =>
        !string.IsNullOrEmpty(layout) && LayoutRecord.Parse(layout) is { } backupLayout
        && (_merged.Layout.FindConflict(backupLayout, keysMayGrow: true) ?? CheckJson(backupLayout)) is { } conflict
            ? CreateSuspension("its backup was written by a release", conflict).Cause
            : null;

    /// <summary>Records the compatible layout of a backup that is being restored.</summary>
    public void AddBackupLayout(string? layout)
    {
        if (!string.IsNullOrEmpty(layout) && LayoutRecord.Parse(layout) is { } backupLayout)
            AddToRecord(backupLayout, ReadApplied(backupLayout, mayBeLenient: true));
    }

    public LayoutClaim CreateClaim(LocalProgress progress, int memberCount) => new(Record.Layout, progress, memberCount)
    {
        Query = localLayouts.Query,
        Result = localLayouts.Result,
        JsonQuerySchema = JsonLayout.ExtractSchema(localLayouts.JsonQuery),
        RefusesSkippedValues = true,
        RejectsUnknownSubclasses = localLayouts.RejectsUnknownSubclasses,
    };

    /// <summary>Checks the layouts in the handshake of an authenticated peer. A peer that sends no layout is trusted.</summary>
    /// <returns>True if the layouts are compatible, so that the two nodes may connect.</returns>
    public bool CheckCompatibility(SignedPeerEntry peer, BondExtension? extension, LayoutClaim local)
    {
        if (extension?.Layouts is not { } claim)
        {
            // Only a Rust node sends no extension. It has no layouts in any release.
            Members.Set(new(peer.Id, peer.Version.Start) { MayHaveOtherQueries = extension is not null && localLayouts.MayHaveOtherQueries(memberLayouts: null) });
            return true;
        }

        // Only the member that lacks the data can be the one that introduces a JSON change.
        if ((_merged.Layout.FindConflict(claim.Data, keysMayGrow: true) ?? (local.Progress < claim.Progress ? CheckJson(claim.Data) : null)) is not { } conflict)
        {
            // A joining node may refuse its own release. If this record listed that release, the next attempt would look like a rollback.
            var isNewcomer = claim.Progress < local.Progress;
            var mayRefuseItself = isNewcomer && FindJsonChange(claim.Data, _merged.Layout) is not null;
            var applied = _isCatchingUp ? ReadApplied(claim.Data, mayBeLenient: !claim.RefusesSkippedValues) : AppliedRelease.None;
            AddToRecord(mayRefuseItself ? JsonHistory.RemoveSchemasFrom(claim.Data) : claim.Data, applied, isNewcomer);
            Members.Set(new(peer.Id, peer.Version.Start)
            {
                Postcard = localLayouts.FindUnreadableParts(claim),
                Json = localLayouts.FindJsonDifference(claim),
                HasOtherFields = localLayouts.HasOtherFields(claim),
                RefusesSkippedValues = claim.RefusesSkippedValues,
                QueryConflict = localLayouts.FindQueryConflict(claim),
                PostcardQueries = localLayouts.FindUnknownQueryParts(claim),
                JsonQueries = localLayouts.FindJsonQueryDifference(claim),
                MayHaveOtherQueries = localLayouts.MayHaveOtherQueries(claim),
            });
            return true;
        }

        if (local.LosesConflictWith(claim, context.RequiresQuorum) && Conflict is null)
        {
            // If the peer has persisted data (only peers with a data directory send a StartId) and this node has none, keep the conflict
            // after the peer exits. The peer will restart with its data, so bootstrapping an empty group in the meantime would cause a
            // split brain.
            var hasPeerStoredData = extension.StartId is not null && claim.Progress == LocalProgress.HasEntries;
            var isPermanent = hasPeerStoredData && local.Progress != LocalProgress.HasEntries;
            var suspension = CreateSuspension($"it exists on {peer.Id:N}, which runs a release", conflict);
            SetConflict(suspension, untilExitOf: isPermanent ? null : (peer.Id, peer.Version.Start));
        }
        else if (conflict != _lastLoggedConflict)
        {
            _lastLoggedConflict = conflict;
            LayoutsLog.PeerRefused(context.Logger, _group, peer.Id, conflict);
        }

        return false;
    }

    /// <summary>Removes the state of peers that have left. Runs in every loop iteration.</summary>
    public void RemoveDepartedPeers(RaftCore core, BondManager bonds)
    {
        if (_conflictingProcess is { } process && !IsStillInGroup(process.Peer, process.Start))
            SetConflict(null);

        // Keep the type information of disconnected voters. A voter may restart with the same release, and must then apply the commands
        // that were committed in its absence. A voter whose group has failed is no reason to wait: it may have stopped at such a command.
        foreach (var member in Members.All)
        {
            member.IsConnected = bonds.TryGet(member.Peer, out _);
            if (!member.IsConnected && (!IsVoter(core, member.Peer) || (!member.HasDeparted && RunsWithoutGroup(member.Peer, member.ProcessStart))))
                Members.Remove(member.Peer);
        }

        _isCatchingUp = !core.IsOnline;
        if (core.IsOnline)
            OnLogComplete(core.LogPosition.Index);
    }

    // The stored values cannot be searched before the group has opened them, so every change is only a suspicion.
    private string? CheckJson(Layout storedLayout) => FindJsonChange(localLayouts.Data, storedLayout)?.Reason;

    private JsonChange? FindJsonChange(Layout release, Layout storedLayout) =>
        (localLayouts.JsonCommands is null ? JsonHistory.FindChanges(release, storedLayout) : JsonHistory.FindCommandChanges(release, storedLayout))
            .Find(static change => !change.NeedsValue);

    private void SetConflict(GroupSuspension? conflict, (PeerId Peer, long Start)? untilExitOf = null)
    {
        Conflict = conflict;
        _conflictingProcess = untilExitOf;
    }

    private bool IsStillInGroup(PeerId peer, long processStart) =>
        context.Discovery.Catalog.GetSigned(peer) is { } entry && entry.Version.Start == processStart && entry.Entry.Groups.Contains(_group);

    private bool RunsWithoutGroup(PeerId peer, long processStart) =>
        context.Discovery.Catalog.GetSigned(peer) is { } entry && entry.Version.Start == processStart && !entry.Entry.Groups.Contains(_group);

    private static bool IsVoter(RaftCore core, PeerId peer) => core.Voters.Any(voter => voter.PeerId == peer);

    private static GroupSuspension CreateSuspension(string origin, string conflict) =>
        new(SuspensionKind.DefinitionConflict, $"{origin} with incompatible types. {conflict.TrimEnd('.')}");
}
