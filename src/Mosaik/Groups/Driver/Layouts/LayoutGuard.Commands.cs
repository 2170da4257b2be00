using Mosaik.Groups.Protocol.Layouts;

namespace Mosaik.Groups.Driver.Layouts;

// Checks single commands while releases differ (docs/protocol/layouts.md#commands-of-another-release). The sender and the leader keep a
// command out of the log if a member does not know a part of it. A member that finds such a command in the log, after a rollback, stops.
internal sealed partial class LayoutGuard
{
    private const int MaxWarnings = 256;

    private readonly HashSet<string> _warnings = []; // also its own lock
    private ForeignCommands? _foreign;
    private bool _isCatchingUp = true;

    /// <summary>
    /// Whether <see cref="CheckSkippedValues"/> is needed. The record remembers a release after its rollback, but once this member has caught
    /// up, only a present member can send the commands of another release.
    /// </summary>
    public bool MaySkipValues => (_isCatchingUp || Members.HasOtherWriters) && Foreign.MaySkip;

    private bool RefusesSkippedValues => context.NodeContext.Policy.RefusesSkippedValues;

    private ForeignCommands Foreign => _foreign is { } foreign && ReferenceEquals(foreign.Record, Record.Layout) ? foreign : _foreign = new(localLayouts, Record.Layout);

    /// <summary>
    /// Returns why this node must not send a command, or null if it may. Logs a warning if the command may be sent although a member would
    /// skip a part of it. Thread-safe.
    /// </summary>
    public string? FindRefusal(ReadOnlySpan<byte> command)
    {
        if (Members.FindUnknownPart(command) is not var (peer, part))
            return null;
        if (part.IsUnreadable || RefusesSkippedValues)
            return $"{peer:N} does not know {part.Name}";
        if (IsFirstWarning($"sent {part.Name}"))
            LayoutsLog.MemberSkipsValue(context.Logger, context.GroupId, peer, part.Name);
        return null;
    }

    /// <summary>Whether this node would stop at a command that it has decoded.</summary>
    public bool StopsAt(ReadOnlySpan<byte> command) => RefusesSkippedValues && MaySkipValues && Foreign.FindUnknownPart(command, isDecoded: true) is not null;

    /// <summary>Returns why this node must not apply a command that it has decoded. Below the strictness level, it only logs a warning.</summary>
    public UnknownDataException? CheckSkippedValues(ReadOnlySpan<byte> command)
    {
        if (Foreign.FindUnknownPart(command, isDecoded: true) is not { } part)
            return null;
        if (RefusesSkippedValues)
            return UnknownDataException.Create("a command in its log", part, canBeDiscarded: localLayouts.JsonCommands is not null);
        if (IsFirstWarning($"applied {part}"))
            LayoutsLog.SkipsValue(context.Logger, context.GroupId, "a command", part);
        return null;
    }

    /// <summary>Returns why this node cannot decode a command, or null if no recorded release explains it.</summary>
    public UnknownDataException? ExplainDecodingFailure(ReadOnlySpan<byte> command) =>
        Foreign.FindUnknownPart(command, isDecoded: false) is { } part ? UnknownDataException.Create("a command in its log", part, canBeDiscarded: false) : null;

    private bool IsFirstWarning(string subject)
    {
        lock (_warnings)
            return _warnings.Count < MaxWarnings && _warnings.Add(subject);
    }
}
