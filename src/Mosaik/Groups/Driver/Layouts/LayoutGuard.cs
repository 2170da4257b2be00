using Mosaik.Discovery;
using Mosaik.FileSystem;
using Mosaik.Groups.Driver.Bonds;
using Mosaik.Groups.Persistence.Protocol;
using Mosaik.Groups.Protocol.Bonds;
using Mosaik.Groups.Protocol.Definitions;
using Mosaik.Groups.Protocol.Layouts;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Primitives;

namespace Mosaik.Groups.Driver.Layouts;

/// <summary>
/// Prevents a node from using stored entries or peers whose serialized types it would misread (docs/protocol/layouts.md#groups). Only the
/// group's loop uses it, except for <see cref="Members"/>.
/// </summary>
internal sealed class LayoutGuard
{
    private readonly GroupContext _context;
    private readonly GroupLayouts _own;
    private GroupId _group;
    private string? _reported;

    // The peer process that caused the conflict, if the conflict is resolved when that process exits.
    private (PeerId Peer, long Start)? _conflictingProcess;

    private LayoutGuard(GroupContext context, GroupLayouts own) => (_context, _own, _group, Record) = (context, own, context.GroupId, new(own.Data));

    /// <summary>The type layout of the group's entries, as far as this node knows it.</summary>
    public LayoutRecord Record { get; private set; }

    /// <summary>The type conflict that suspends this node, or null.</summary>
    public GroupSuspension? Conflict { get; private set; }

    /// <summary>Whether the conflict is with the node's own directory, which therefore stays closed.</summary>
    public bool RefusesDirectory { get; private set; }

    /// <summary>The members that run other, compatible releases.</summary>
    public MemberTypes Members { get; } = new();

    /// <summary>The guard of a group; null if its types are not checked.</summary>
    public static LayoutGuard? Create(GroupContext context, GroupLayouts? layouts)
    {
        if (layouts is null || context.Options.IsPlain)
            return null;
        if (layouts.Data.Encoded.Length <= GroupLayouts.MaxBytes)
            return new LayoutGuard(context, layouts);
        LayoutsLog.TooLarge(context.Logger, context.GroupId, layouts.Data.Encoded.Length);
        return null;
    }

    /// <summary>Resets the guard if the group id has changed. It is called before a member starts.</summary>
    public void Prepare()
    {
        if (_group != _context.GroupId)
            (_group, Record, Conflict, RefusesDirectory, _conflictingProcess) = (_context.GroupId, new(_own.Data), null, false, null);
    }

    /// <summary>
    /// Compares the layout of a directory with this release, without changing any file. It runs in the disk job that the loop waits for.
    /// </summary>
    /// <returns>False if the directory has entries that this release would misread.</returns>
    /// <exception cref="IOException">The directory cannot be read.</exception>
    public bool Admits(IDisk directory)
    {
        if (GroupFile.Read(directory) is not { Layout: { } text } file)
            return true;
        if (LayoutRecord.Parse(text) is not { } stored)
        {
            LayoutsLog.Unreadable(_context.Logger, _group, directory.Path);
            return true;
        }

        // A directory without entries has nothing to protect, and may come from a release that the group has never admitted.
        if (stored.Equals(Record.Layout) || !FolderProbe.Of(directory, file).HasEntries)
            return true;
        if (Record.Layout.FindConflict(stored) is { } conflict)
            (Conflict, RefusesDirectory, _conflictingProcess) = (Suspension("its data directory was written by a release", conflict), true, null);
        else
            Record = Record.With(stored);
        return !RefusesDirectory;
    }

    /// <summary>
    /// The layout to record when an accepted directory is opened. A directory with entries keeps its stored layout until the log grows
    /// (<see cref="Persistence.Driver.GroupFileRecorder.Start"/>).
    /// </summary>
    /// <exception cref="IOException">The directory cannot be read.</exception>
    public LayoutRecord RecordAtOpen(IDisk directory) =>
        GroupFile.Read(directory) is { Layout: { } text } file && LayoutRecord.Parse(text) is { } stored
        && !stored.Equals(Record.Layout) && FolderProbe.Of(directory, file).HasEntries
            ? new LayoutRecord(stored)
            : Record;

    /// <summary>The layouts that this node announces in a handshake.</summary>
    public LayoutClaim ClaimOf(LocalProgress progress, int members) => new(Record.Layout, progress, members) { Query = _own.Query, Result = _own.Result };

    /// <summary>Checks the layouts in the handshake of an authenticated peer. A peer that sends no layout is trusted.</summary>
    /// <returns>Whether the two may bond.</returns>
    public bool Admits(SignedPeerEntry peer, BondExtension? extension, LayoutClaim own)
    {
        if (extension?.Layouts is not { } claim)
        {
            Members.Set(peer.Id, null, null);
            return true;
        }

        if (Record.Layout.FindConflict(claim.Data) is not { } conflict)
        {
            Record = Record.With(claim.Data);
            Members.Set(peer.Id, _own.FindGap(claim), _own.FindQueryConflict(claim));
            return true;
        }

        if (own.YieldsTo(claim, _context.RequiresQuorum) && Conflict is null)
        {
            // Persisted data returns when its node restarts, so starting empty in the meantime would split the group.
            var isPermanent = extension.StartId is not null && claim.Progress == LocalProgress.HasEntries && own.Progress != LocalProgress.HasEntries;
            (Conflict, _conflictingProcess) = (Suspension($"it exists on {peer.Id:N}, which runs a release", conflict), isPermanent ? null : (peer.Id, peer.Version.Start));
        }
        else if (conflict != _reported)
        {
            LayoutsLog.PeerRefused(_context.Logger, _group, peer.Id, _reported = conflict);
        }

        return false;
    }

    /// <summary>Removes the state of peers that have left. It runs in every step.</summary>
    public void Advance(RaftCore core, BondManager bonds)
    {
        if (_conflictingProcess is var (peer, start)
            && !(_context.Discovery.Catalog.GetSigned(peer) is { } entry && entry.Version.Start == start && entry.Entry.Groups.Contains(_group)))
            (Conflict, _conflictingProcess) = (null, null);

        // A voter that is restarting will have to apply what is committed meanwhile, perhaps with the same release.
        foreach (var member in Members.Peers)
        {
            if (!bonds.TryGet(member, out _) && !IsVoter(core, member))
                Members.Set(member, null, null);
        }
    }

    private static bool IsVoter(RaftCore core, PeerId peer) => core.Voters.Any(voter => voter.PeerId == peer);

    private static GroupSuspension Suspension(string origin, string conflict) =>
        new(SuspensionKind.DefinitionConflict, $"{origin} with incompatible types. {conflict.TrimEnd('.')}");
}
