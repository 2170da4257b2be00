using Microsoft.Extensions.Logging;
using Mosaik.Groups.Driver.Calls;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Raft.Available;
using Mosaik.Networking.Driver;
using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Groups.Driver.Available;

/// <summary>
/// Recovers the writes that were lost when a network partition healed. With <c>Safety.Available</c> both sides commit commands, and the
/// losing side then rolls its commands back. One instance handles one such rollback (<c>divergence</c>): the base class calls
/// <see cref="TrySubmit"/> until all its commands are submitted again, in their original order. Several members may do so for the same
/// command. They all derive the same deduplication id for the command, so the group applies it only once.
/// </summary>
internal sealed class Reexecutor<TCommand, TQuery, TResult>(
    GroupDriver driver, StateMachineAdapter<TCommand, TQuery, TResult> machine, RaftDivergence divergence) : BatchSubmitter
{
    private const int MaxBatchCommands = 1024;
    private const int MaxBatchBytes = 256 * 1024;

    private readonly GroupContext _context = driver.Context;

    // The number of commands processed, and how many of them were skipped. _confirmedProgress takes the value of _submittedProgress once
    // the in-flight batch has been executed.
    private (int Count, int Skipped) _confirmedProgress, _submittedProgress;

    // True at the start and after an unsuccessful batch. This node may have been offline, so other members may have re-executed many of the
    // commands already.
    private bool _othersMayBeAhead = true;

    protected override bool IsFinished => _confirmedProgress.Count >= divergence.RolledBackEntries.Count;

    /// <summary>Starts the background task, which handles one rollback after another until the group stops.</summary>
    public static void Start(GroupDriver driver, StateMachineAdapter<TCommand, TQuery, TResult> machine)
    {
        var rollbacks = driver.Divergences.ReadAsync(static (rollback, missedCount) => (rollback, missedCount), CancellationToken.None);
        new TaskSet(driver.Context.Scheduler).Start(async () =>
        {
            await foreach (var (rollback, missedRollbackCount) in rollbacks.ConfigureAwait(false))
            {
                if (!rollback.IsRebuilt)
                    continue; // the state machine could not be reset to the winning log, so this node stays offline
                var rolledBackCount = rollback.From.Index.Value - rollback.To.Index.Value;
                if (missedRollbackCount > 0 || rolledBackCount > (ulong)rollback.RolledBackEntries.Count)
                    ReexecutionLog.CommandsNotRetained(driver.Context.Logger, driver.GroupId);
                var reexecutor = new Reexecutor<TCommand, TQuery, TResult>(driver, machine, rollback);
                if (!await reexecutor.RunAsync(driver.Loop, driver.Context.NodeContext).ConfigureAwait(false))
                    return;
                var skipped = reexecutor._confirmedProgress.Skipped;
                ReexecutionLog.Reexecuted(driver.Context.Logger, driver.GroupId, rollback.RolledBackEntries.Count - skipped, skipped);
            }
        });
    }

    private static async Task<BatchOutcome> WaitForOutcomeAsync(CommandCall? call)
    {
        if (call is null)
            return BatchOutcome.Executed; // every command was skipped or already applied
        try
        {
            var result = await call.Result.WaitAsync().ConfigureAwait(false);
            return result.IsSuccess ? BatchOutcome.Executed : BatchOutcome.Failed;
        }
        catch (MosaikException)
        {
            return BatchOutcome.Failed; // the group has stopped; the submit loop detects this in its next iteration
        }
    }

    /// <summary>
    /// Submits the next batch. A state machine may have a filter that keeps, replaces or drops each command. The batch then contains only one
    /// command, so that the filter always sees up-to-date state.
    /// </summary>
    protected override Task<BatchOutcome> TrySubmit()
    {
        if (!driver.IsOnline)
            return NotSubmitted;
        var rolledBackEntries = divergence.RolledBackEntries;
        var commands = new List<ReadOnlyMemory<byte>>();
        var bytes = 0L;
        var skippedCount = 0;
        var maxCommands = machine.ReexecutionFilter is null ? MaxBatchCommands : 1;
        var offset = _othersMayBeAhead ? FindFirstPendingOffset() : _confirmedProgress.Count;
        var endOffset = Math.Min(rolledBackEntries.Count, offset + MaxBatchCommands);
        for (; offset < endOffset && bytes < MaxBatchBytes && commands.Count < maxCommands; offset++)
        {
            if (!machine.TryDecode(rolledBackEntries[offset].Bytes.Span, out var originalId, out var command))
                throw new MosaikDecodeException($"an applied command is not a valid {typeof(TCommand).GetDisplayName()}", 0);
            var id = originalId ?? GetReexecutionId(offset); // a command that already has a deduplication id keeps it
            if (IsApplied(id))
                continue;
            if (FilterAndEncode(command, id) is not { } encoded)
            {
                skippedCount++;
                continue;
            }

            if (machine.WouldStopMember(encoded.Span))
                return NotSubmitted; // until that member is upgraded
            commands.Add(encoded);
            bytes += encoded.Length;
        }

        var call = commands.Count > 0 ? new CommandCall([.. commands], bytes, SubmitMode.WaitForCommit, _context.Scheduler) : null;
        if (call is not null)
            driver.CallQueue.Add(call);
        _submittedProgress = (offset, _confirmedProgress.Skipped + skippedCount);
        return WaitForOutcomeAsync(call);
    }

    protected override void OnBatchCompleted(BatchOutcome outcome)
    {
        _othersMayBeAhead = outcome != BatchOutcome.Executed;
        if (!_othersMayBeAhead)
            _confirmedProgress = _submittedProgress;
    }

    /// <summary>
    /// Returns the offset in the rolled-back entries after the last command that has already been re-executed. Another member has processed
    /// all earlier commands, even if their ids have since been evicted from the deduplication table.
    /// </summary>
    private int FindFirstPendingOffset()
    {
        var offset = divergence.RolledBackEntries.Count;
        while (offset > _confirmedProgress.Count && !IsInDeduplicationTable(GetReexecutionId(offset - 1)))
            offset--;
        return offset;
    }

    // A command is applied if a member has re-executed it, or if the winning log also contains its original entry.
    private bool IsApplied(UniqueId id) => IsInDeduplicationTable(id) || driver.ContainsOriginalEntry(id);

    private bool IsInDeduplicationTable(UniqueId id) => machine.Deduplication!.Contains(id); // not null: re-execution requires the table

    // The id is derived from the command's position in the discarded log, and from that log's lineage (the id of the bootstrap that started it).
    private UniqueId GetReexecutionId(int offset)
    {
        var laterEntryCount = (ulong)(divergence.RolledBackEntries.Count - 1 - offset);
        var index = new LogIndex(divergence.From.Index.Value - laterEntryCount); // From is the last rolled-back entry
        var entry = new LogCursor(divergence.RolledBackEntries[offset].Term, index);
        return ReexecutionId.Create(driver.GroupId, entry, divergence.Lineage);
    }

    /// <summary>Applies the state machine's filter, if any, and encodes the result. Returns null if the command is skipped.</summary>
    private ReadOnlyMemory<byte>? FilterAndEncode(TCommand command, UniqueId id)
    {
        try
        {
            if (machine.ReexecutionFilter?.Reconsider(command) is { } decision)
            {
                if (!decision.HasValue)
                    return null;
                command = decision.Value!; // HasValue was checked
            }

            return CommandEncoder.Encode(machine.CommandCodec, [command], _context.Options, id).Commands[0];
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            ReexecutionLog.Failed(_context.Logger, error, driver.GroupId);
            return null;
        }
    }
}

internal static partial class ReexecutionLog
{
    [LoggerMessage(4070, LogLevel.Warning,
        "Group {Group:N}: re-executing {Executed} commands that were rolled back; {LeftOut} others were skipped.")]
    public static partial void Reexecuted(ILogger logger, GroupId group, int executed, int leftOut);

    [LoggerMessage(4071, LogLevel.Warning,
        "Group {Group:N}: more commands were rolled back than this node retains, so the oldest of them cannot be "
        + "re-executed. Raise SnapshotSync.RetainedCommands and RetainedBytes.", EventName = "NotKept")]
    public static partial void CommandsNotRetained(ILogger logger, GroupId group);

    [LoggerMessage(4072, LogLevel.Error,
        "Group {Group:N}: a rolled-back command is not re-executed, because Reconsider threw an exception or the "
        + "command cannot be serialized.")]
    public static partial void Failed(ILogger logger, Exception error, GroupId group);
}
