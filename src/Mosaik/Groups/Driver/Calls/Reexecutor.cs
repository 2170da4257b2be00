using Microsoft.Extensions.Logging;
using Mosaik.Groups.Driver.Telling;
using Mosaik.Groups.Protocol;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Networking.Driver;
using Mosaik.Primitives;

namespace Mosaik.Groups.Driver.Calls;

/// <summary>
/// Re-executes, in their order, the commands that were rolled back on this node. Every member that had them may do so: a command has the same
/// deduplication id on all members, so the group applies it once.
/// </summary>
internal sealed class Reexecutor<TCommand, TQuery, TResult>(GroupDriver driver, GroupMachine<TCommand, TQuery, TResult> machine)
{
    private const int MaxBatchCommands = 1024;
    private const int MaxBatchBytes = 256 * 1024;

    private readonly GroupContext _context = driver.Context;

    /// <summary>Starts the background task, which runs until the group stops.</summary>
    public void Start()
    {
        var divergences = driver.Divergences.Subscribe();
        new TaskSet(_context.Scheduler).Start(() => RunAsync(divergences));
    }

    private async Task RunAsync(DivergenceHub<RaftDivergence>.Reader divergences)
    {
        while (await divergences.NextAsync(CancellationToken.None).ConfigureAwait(false) is var (divergence, missed))
        {
            if (!divergence.IsRebuilt)
                continue; // this node stays offline
            if (missed > 0 || divergence.From.Index.Value - divergence.To.Index.Value > (ulong)divergence.Lost.Count)
                ReexecutionLog.NotKept(_context.Logger, driver.GroupId);
            var work = new Work(this, divergence);
            if (!await work.RunAsync(driver.Loop, _context.Node).ConfigureAwait(false))
                return;
            ReexecutionLog.Reexecuted(_context.Logger, driver.GroupId, divergence.Lost.Count - work.LeftOut, work.LeftOut);
        }
    }

    private static async Task<BatchOutcome> OutcomeOf(CommandCall? call)
    {
        try
        {
            return call is null || (await call.Result.WaitAsync().ConfigureAwait(false)).IsDone ? BatchOutcome.Executed : BatchOutcome.Failed;
        }
        catch (MosaikException)
        {
            return BatchOutcome.Failed; // The group has ended, which the next step finds out.
        }
    }

    /// <summary>Submits the next batch. It has a single command if the state machine reconsiders each command against the current state.</summary>
    private Task<BatchOutcome> TrySubmit(Work work)
    {
        if (!driver.IsOnline)
            return BatchSubmitter.NotSubmitted;
        var (lost, commands, bytes, leftOut) = (work.Divergence.Lost, new List<ReadOnlyMemory<byte>>(), 0L, 0);
        var at = work.MayLag ? FirstPending(work) : work.Next;
        var last = Math.Min(lost.Count, at + MaxBatchCommands);
        for (; at < last && bytes < MaxBatchBytes && (commands.Count == 0 || machine.Reconsidering is null); at++)
        {
            if (!machine.TryDecode(lost[at].Bytes.Span, out var own, out var command))
                throw new MosaikDecodeException($"an applied command is not a valid {typeof(TCommand).Name}", 0);
            var id = own ?? IdOf(work, at);
            if (IsApplied(id))
                continue;
            if (Encode(command, id) is not { } encoded)
            {
                leftOut++;
                continue;
            }

            commands.Add(encoded);
            bytes += encoded.Length;
        }

        var call = commands.Count > 0 ? new CommandCall([.. commands], bytes, SubmitMode.Execute, _context.Scheduler) : null;
        if (call is not null)
            driver.Calls.Add(call);
        work.InFlight = (at, leftOut);
        return OutcomeOf(call);
    }

    /// <summary>Skips past the last applied command. Another member has handled all earlier ones, even if their ids were evicted.</summary>
    private int FirstPending(Work work)
    {
        var at = work.Divergence.Lost.Count;
        while (at > work.Next && !machine.Once!.Contains(IdOf(work, at - 1))) // re-execution requires deduplication
            at--;
        return at;
    }

    private bool IsApplied(UniqueId id) => machine.Once!.Contains(id) || driver.HasOriginalOf(id); // re-execution requires deduplication

    private UniqueId IdOf(Work work, int at)
    {
        var (from, lost) = (work.Divergence.From.Index.Value, work.Divergence.Lost);
        var entry = new LogCursor(lost[at].Term, new LogIndex(from - (ulong)(lost.Count - 1 - at)));
        return LostCallId.Of(driver.GroupId, entry, work.Divergence.Lineage);
    }

    /// <summary>Lets the state machine reconsider a command, and encodes the result. Returns null if the command is skipped.</summary>
    private ReadOnlyMemory<byte>? Encode(TCommand command, UniqueId id)
    {
        try
        {
            if (machine.Reconsidering?.Reconsider(command) is { } verdict)
            {
                if (!verdict.HasValue)
                    return null;
                command = verdict.Value!; // HasValue was checked
            }

            return CommandEncoder.Encode(machine.Commands, [command], _context.Options, id).Commands[0];
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            ReexecutionLog.Failed(_context.Logger, error, driver.GroupId);
            return null;
        }
    }

    private sealed class Work(Reexecutor<TCommand, TQuery, TResult> owner, RaftDivergence divergence) : BatchSubmitter
    {
        public RaftDivergence Divergence => divergence;

        public int Next { get; private set; }

        public int LeftOut { get; private set; }

        /// <summary>Whether other members may have re-executed many of the commands already, because this node was offline.</summary>
        public bool MayLag { get; private set; } = true;

        /// <summary>Where the submitted batch ends, and how many of its commands were skipped.</summary>
        public (int End, int LeftOut) InFlight { get; set; }

        protected override bool IsFinished => Next >= divergence.Lost.Count;

        protected override Task<BatchOutcome> TrySubmit() => owner.TrySubmit(this);

        protected override void OnEnded(BatchOutcome outcome)
        {
            MayLag = outcome != BatchOutcome.Executed;
            if (!MayLag)
                (Next, LeftOut) = (InFlight.End, LeftOut + InFlight.LeftOut);
        }
    }
}

/// <summary>Log messages about re-execution.</summary>
internal static partial class ReexecutionLog
{
    [LoggerMessage(4070, LogLevel.Warning,
        "Group {Group:N}: re-executing {Executed} commands that were rolled back; {LeftOut} others were skipped.")]
    public static partial void Reexecuted(ILogger logger, GroupId group, int executed, int leftOut);

    [LoggerMessage(4071, LogLevel.Warning,
        "Group {Group:N}: more commands were rolled back than this node retains, so the oldest of them cannot be "
        + "re-executed. Raise SnapshotSync.RetainedCommands and RetainedBytes.")]
    public static partial void NotKept(ILogger logger, GroupId group);

    [LoggerMessage(4072, LogLevel.Error,
        "Group {Group:N}: a rolled-back command is not re-executed, because Reconsider threw an exception or the "
        + "command cannot be serialized.")]
    public static partial void Failed(ILogger logger, Exception error, GroupId group);
}
