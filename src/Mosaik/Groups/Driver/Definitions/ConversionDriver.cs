using Microsoft.Extensions.Logging;
using Mosaik.Groups.Driver.Bonds;
using Mosaik.Groups.Protocol.Bootstrap;
using Mosaik.Groups.Protocol.Definitions;
using Mosaik.Groups.Protocol.Histories;
using Mosaik.Primitives;

namespace Mosaik.Groups.Driver.Definitions;

/// <summary>
/// Merges conversion sources that differ, before one of them is converted. The member with the latest source finds the difference, and
/// announces it until all members have the same log. They run their sources for that long. A member that arrives after the conversion
/// can no longer merge, so it is suspended if its source has other entries. Used only on the group's event loop.
/// </summary>
internal sealed partial class ConversionDriver(GroupContext context, OpenGroupRegistration registration)
{
    private IRunningSource? _source;
    private ConvertedLog? _converted; // learned from a handshake, and kept because a suspended member has no bonds
    private bool _hasFoundDifference, _hasJoined;

    /// <summary>Why the member must not join the converted group, or null.</summary>
    public GroupSuspension? Conflict { get; private set; }

    public bool IsRunningSource => _source is not null;

    /// <summary>The flags to announce. The log of a running source may still grow, so peers must wait as if it had not been read yet.</summary>
    public GroupStateFlags Flags =>
        (_hasFoundDifference ? GroupStateFlags.Unmerged : GroupStateFlags.None) | (IsRunningSource ? GroupStateFlags.Opening : GroupStateFlags.None);

    /// <summary>What to announce instead of the end of the stored source, or null.</summary>
    public (LogCursor End, ulong Origin)? Position { get; private set; }

    /// <summary>Returns true if the merge is over, so that the member must restart and read its source again.</summary>
    public bool Advance(BootstrapCause cause, DefinitionDriver definitions)
    {
        if (_source is null && definitions.Resolution.ConversionSource?.ConversionSourceEnd is null)
            return false;
        var members = definitions.PeerGroups.FindAll(group => group.Id == context.GroupId && group.HasFlags(GroupStateFlags.Voter));
        if (_source is null)
        {
            _hasFoundDifference = cause == BootstrapCause.SourcesDiffer;
            if (cause is BootstrapCause.SourcesDiffer or BootstrapCause.AwaitsMerge && context.Options.RunConversionSource is { } run)
            {
                registration.ConversionSourceId = context.Definition.IdWithoutSafety;
                _source = run();
                LogMerging(context.Logger, context.GroupId);
            }

            return false;
        }

        if (_source.SettledPosition is var (end, leader))
        {
            Position = (end, ConversionRule.ToOrigin(leader.AsSpan()));
            _hasFoundDifference &= !ConversionRule.HaveMerged(Position.Value, members);
        }

        return !_hasFoundDifference && !_source.IsMerging && !members.Exists(static group => group.HasFlags(GroupStateFlags.Unmerged));
    }

    /// <summary>Updates <see cref="Conflict"/>. It runs before the member can store an entry, after which no start reads the source again.</summary>
    public void CheckLateSource(bool hasEntries, DefinitionDriver definitions, BondManager bonds)
    {
        _hasJoined |= hasEntries;
        if (_hasJoined || context.Definition.AllowsEmptyStart || definitions is not { Resolution.ConversionSource: { } source, Scan: { } scan })
            return;
        foreach (var bond in bonds.All)
            _converted ??= bond.Extension?.History?.History?.Converted;
        var runsOnFormerPeer = false;
        foreach (var group in definitions.PeerGroups)
            runsOnFormerPeer |= group is { IsRunning: true, Peer: { } peer } && group.Id == context.GroupId && scan.ConversionSourceMembers.Contains(peer);
        Conflict = _converted is null || ConversionRule.MayJoinLate(_converted, source, runsOnFormerPeer) ? null : ConflictText.CreateUnmergedSuspension(source.Id);
    }

    /// <summary>Stops the source, if it runs.</summary>
    public async ValueTask StopAsync()
    {
        if (_source is { } source)
            await source.DisposeAsync().ConfigureAwait(false);
        (_source, _hasFoundDifference, Position) = (null, false, null);
    }

    [LoggerMessage(4387, LogLevel.Information,
        "Group {Group:N}: the replicas have different data from the time without a quorum, and merge it before they convert it.", EventName = "MergesBeforeConversion")]
    private static partial void LogMerging(ILogger logger, GroupId group);
}
