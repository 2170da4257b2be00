using Mosaik.Groups.Driver;
using Mosaik.Groups.Driver.Calls;
using Mosaik.Groups.Protocol.Raft;

namespace Mosaik.Groups;

// Leadership transfer, commands that only a leader may append, and the hooks for migrations and backups.
// A migration copies one group's data into another group, the target. The source group is sealed (made read-only) for the copy.
public partial class Group<TCommand, TQuery, TResult>
{
    /// <summary>The group's replicated clock. Requires <see cref="GroupOptions.AgreesOnTime"/>.</summary>
    internal GroupTime Time => _instance.Machine.Time ?? throw new InvalidOperationException("The group has no agreed time.");

    internal GroupDriver Driver => _driver;

    /// <inheritdoc cref="RaftStatus.IsSealed"/>
    internal bool IsSealed => Status.Core.IsSealed;

    /// <summary>
    /// Transfers leadership to another member while this node stays in the group. Use it when the node is about to shut
    /// down or can no longer do the leader's work. It takes milliseconds if a successor is available, and at most one
    /// second.
    /// </summary>
    /// <remarks>
    /// Calls made during the transfer wait and are sent to the new leader. This node can be elected again later; use
    /// <see cref="IStateMachine{TCommand, TQuery, TResult}.Preference"/> to avoid that.
    /// </remarks>
    /// <param name="cancellationToken">Cancels the wait, but not the transfer.</param>
    /// <returns>False if this node is still the leader, because it is the only member or no member took over.</returns>
    /// <exception cref="ObjectDisposedException">The handle is disposed.</exception>
    public async ValueTask<bool> StepDownAsync(CancellationToken cancellationToken = default)
    {
        ObjectDisposedException.ThrowIf(Volatile.Read(ref _disposed) != 0, this);
        cancellationToken.ThrowIfCancellationRequested();
        return await _driver.StepDownAsync().WaitAsync(cancellationToken).ConfigureAwait(false);
    }

    /// <summary>
    /// Executes encoded commands only if this node is still the leader in <paramref name="term"/>. This prevents a former leader from
    /// writing after a long pause.
    /// </summary>
    internal ValueTask<LogRange> ExecuteAsLeaderAsync(ReadOnlyMemory<byte>[] encodedCommands, Term term, CancellationToken cancellationToken)
    {
        ThrowIfDisposed();
        if (Options.AgreesOnTime)
            encodedCommands = Array.ConvertAll(encodedCommands, PrependTimestampPlaceholder);
        var totalBytes = encodedCommands.Sum(static command => (long)command.Length);
        var call = Submit(new CommandCall(encodedCommands, totalBytes, SubmitMode.WaitForCommit, Scheduler) { LeaderTerm = term }, cancellationToken);
        return WithTracing(call, AwaitRangeAsync(commands: [], call, cancellationToken)); // the commands are needed only for an exception
    }

    /// <summary>
    /// Sends one request to the leader to seal the group (make it read-only). Returns a sentence fragment that explains why sealing is
    /// currently impossible, or null if no blocker is known.
    /// </summary>
    internal ValueTask<string?> RequestSealAsync() => EvaluateOnLoopAsync(() => _driver.RequestSeal(isSealed: true)?.Reason);

    /// <summary>Tells backups and point-in-time restores (<c>Rollback</c>) that a migration fills this group, and whether it is pending.</summary>
    internal void MarkAsMigrationTargetForBackup(Func<bool> isMigrationPending) => _driver.BackupPort?.MarkAsMigrationTarget(isMigrationPending);

    /// <summary>Keeps the group's current state when an operator restores the running cluster to an earlier time.</summary>
    internal void ExcludeFromPointInTimeRestore() => _driver.BackupPort?.ExcludeFromRollback();

    /// <summary>Adds or removes seal holders: the migrations on this node that need the group to stay sealed.</summary>
    internal void AdjustSealHolderCount(int delta)
    {
        _driver.SealHolders.AdjustCount(delta);
        Loop.Wake();
    }

    /// <summary>Prefixes a command with zeros, which the leader replaces with the time.</summary>
    private static ReadOnlyMemory<byte> PrependTimestampPlaceholder(ReadOnlyMemory<byte> command) =>
        new([.. new byte[Protocol.AgreedClock.TimestampLength], .. command.Span]);

    /// <summary>Runs a function on the group's event loop. Returns <paramref name="fallback"/> if the loop has stopped.</summary>
    private async ValueTask<T?> EvaluateOnLoopAsync<T>(Func<T?> function, T? fallback = default)
    {
        var result = fallback;
        await Loop.RunAsync(() => result = function()).ConfigureAwait(false);
        return result;
    }
}
