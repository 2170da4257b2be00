using Mosaik.Groups.Driver.Calls;
using Mosaik.Groups.Protocol.Raft;

namespace Mosaik.Groups;

/// <content>Leadership transfer, and commands that only a leader may append.</content>
public partial class Group<TCommand, TQuery, TResult>
{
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
    internal ValueTask<LogRange> ExecuteAsLeaderAsync(ReadOnlyMemory<byte>[] encoded, Term term, CancellationToken cancellationToken)
    {
        ThrowIfDisposed();
        if (Options.AgreesOnTime)
            encoded = Array.ConvertAll(encoded, static command => new ReadOnlyMemory<byte>([.. new byte[Protocol.AgreedClock.Length], .. command.Span]));
        var call = Submit(new CommandCall(encoded, encoded.Sum(static command => (long)command.Length), SubmitMode.Execute, Scheduler) { LeaderTerm = term });
        return Traced(call, ObserveAsync([], call, cancellationToken));
    }
}
