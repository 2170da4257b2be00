using Microsoft.Extensions.Logging;
using Mosaik.Groups.Protocol.Bootstrap;
using Mosaik.Groups.Protocol.Definitions;
using Mosaik.Primitives;

namespace Mosaik.Groups.Driver.Definitions;

/// <summary>
/// Merges conversion sources that differ, before one of them is converted. The member with the latest source finds the difference, and
/// announces it until all members have the same log. They run their sources for that long. Used only on the group's event loop.
/// </summary>
internal sealed partial class ConversionDriver(GroupContext context, OpenGroupRegistration registration)
{
    private IRunningSource? _source;
    private bool _hasFoundDifference;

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
