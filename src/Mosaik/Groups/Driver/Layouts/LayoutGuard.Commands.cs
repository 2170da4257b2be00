using Mosaik.Groups.Protocol.Layouts;
using Mosaik.Postcard.Layouts;

namespace Mosaik.Groups.Driver.Layouts;

// Checks single commands while releases differ (docs/protocol/layouts.md#commands-of-another-release). The sender and the leader keep a
// command out of the log if a member does not know a part of it. A member that finds such a command in the log, after a rollback, stops.
internal sealed partial class LayoutGuard
{
    private AppliedRelease _applied = AppliedRelease.None;
    private ForeignCommands? _foreign, _appliedCheck;
    private bool _isCatchingUp = true;

    /// <summary>
    /// Whether <see cref="CheckSkippedValues"/> is needed. The record remembers a release after its rollback, but once this member has caught
    /// up, only a present member can send the commands of another release.
    /// </summary>
    public bool MaySkipValues => (_isCatchingUp || Members.HasOtherWriters) && Foreign.MaySkip;

    private ForeignCommands Foreign => _foreign is { } foreign && ReferenceEquals(foreign.Record, _merged.Layout) ? foreign : _foreign = new(localLayouts, _merged.Layout);

    /// <summary>Returns why this node must not send a command, or null if it may. Thread-safe.</summary>
    public string? FindRefusal(ReadOnlySpan<byte> command) =>
        Members.FindUnknownPart(command) is var (peer, part) ? $"{peer:N} does not know {part.Name}" : null;

    /// <summary>Whether this node would stop at a command that it has decoded.</summary>
    public bool StopsAt(ReadOnlySpan<byte> command) => MaySkipValues && Foreign.FindUnknownPart(command, isDecoded: true) is not null;

    /// <summary>Returns why this node must not apply a command that it has decoded, or null.</summary>
    public UnknownDataException? CheckSkippedValues(ReadOnlySpan<byte> command, ulong index) =>
        (index <= _applied.LastIndex ? _appliedCheck ??= _applied.CreateCheck(localLayouts) : Foreign).FindUnknownPart(command, isDecoded: true) is { } part
            ? UnknownDataException.Create("a command in its log", part, canBeDiscarded: localLayouts.JsonCommands is not null)
            : null;

    /// <summary>Returns why this node cannot decode a command, or null if no recorded release explains it.</summary>
    public UnknownDataException? ExplainDecodingFailure(ReadOnlySpan<byte> command) =>
        Foreign.FindUnknownPart(command, isDecoded: false) is { } part ? UnknownDataException.Create("a command in its log", part, canBeDiscarded: false) : null;

    /// <summary>Reports that the log has all entries that a directory, a backup or a peer may have applied with Mosaik 0.3.</summary>
    public void OnLogComplete(LogIndex lastIndex) => SetRecord(_merged, _applied.EndAt(lastIndex.Value));

    private AppliedRelease ReadApplied(Layout record, bool mayBeLenient) =>
        localLayouts is { JsonCommands: null, PostcardCommands: null } ? AppliedRelease.None : AppliedRelease.Read(record, mayBeLenient);

    private void AddToRecord(Layout layout, AppliedRelease applied, bool isNewer = false) =>
        SetRecord(_merged.Merge(AppliedRelease.RemoveFrom(layout), isNewer), _applied.Merge(applied));

    // A record with parts that this release does not know always has the statement, which tells it from a record of Mosaik 0.3.
    private void SetRecord(LayoutRecord merged, AppliedRelease applied)
    {
        if (ReferenceEquals(merged, _merged) && ReferenceEquals(applied, _applied))
            return;
        (_merged, _applied, _appliedCheck) = (merged, applied, null);
        Record = applied.LastIndex > 0 || Foreign.MaySkip ? new(applied.AddTo(merged.Layout)) : merged;
    }
}
