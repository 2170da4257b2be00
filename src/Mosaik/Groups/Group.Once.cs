using Mosaik.Groups.Driver.Calls;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Groups;

// Calls that are repeated until their outcome is known.
public partial class Group<TCommand, TQuery, TResult>
{
    private static readonly TimeSpan RepeatPause = TimeSpan.FromMilliseconds(20);

    /// <summary>
    /// Executes a command exactly once, even across leader changes. The call is retried until the command is committed
    /// and applied on this node, and the group deduplicates the retries. Requires
    /// <see cref="GroupOptions.RepeatableCalls"/>.
    /// </summary>
    /// <remarks>
    /// After a cancellation, the outcome of the command is unknown. To make sure that it is executed, call again with
    /// the same id, at any time and on any member, even after a restart. The group remembers the ids of the last
    /// 100,000 such calls; a retry of an older call is executed again.
    /// </remarks>
    /// <param name="command">The command.</param>
    /// <param name="id">
    /// The idempotency key of the call, unique within the group, for example <c>UniqueId.From("order 4711")</c>. If
    /// null, a new id is generated.
    /// </param>
    /// <param name="cancellationToken">Cancels the wait and further retries. The command may still be executed.</param>
    /// <returns>
    /// The log index of the command or, if an earlier call already executed it, the index of the duplicate.
    /// </returns>
    /// <exception cref="InvalidOperationException">The group was joined without
    /// <see cref="GroupOptions.RepeatableCalls"/>.</exception>
    /// <exception cref="GroupOfflineException{TCommand}">
    /// The outcome is <see cref="OfflineOutcome.Unknown"/>: this node missed more calls than the group remembers and
    /// caught up from a snapshot.
    /// </exception>
    /// <exception cref="GroupTerminatedException">
    /// The group has stopped on this node. You can retry on another member with the same id.
    /// </exception>
    /// <exception cref="DatumEncodingException">The command cannot be serialized.</exception>
    /// <exception cref="DatumTooLargeException">
    /// The serialized command exceeds <see cref="GroupOptions.MaxCommandBytes"/>.
    /// </exception>
    public async ValueTask<LogIndex> ExecuteOnceAsync(
        TCommand command, UniqueId? id = null, CancellationToken cancellationToken = default)
    {
        var (index, _) = await RepeatAsync(command, id, cancellationToken).ConfigureAwait(false);
        return index;
    }

    /// <summary>Repeats a call until it is done.</summary>
    /// <returns>Its index; and what became of the command, unless it was applied before this call.</returns>
    private protected async ValueTask<(LogIndex Index, AppliedCommand? Applied)> RepeatAsync(
        TCommand command, UniqueId? id, CancellationToken cancellationToken)
    {
        var calls = _instance.Machine.Once ?? throw new InvalidOperationException(
            "Calls are deduplicated only if all members set "
                + $"GroupOptions.{nameof(GroupOptions.RepeatableCalls)} to true.");
        var once = calls.Enter(id ?? UniqueId.Random(_groups.Context.Random));
        int? gaps = null; // before the first attempt that may be in the log
        try
        {
            while (true)
            {
                var before = once.Gaps;
                var sent = Submit(new ReadOnlySpan<TCommand>(in command), SubmitMode.Execute, once.Id);
                var result = await Traced(sent, sent.Result.WaitAsync(cancellationToken)).ConfigureAwait(false);

                // An attempt that seemed to have failed may have been the one.
                if (once.Applied is { } applied)
                    return (applied.Index, applied);
                if (result is { IsDone: true, Assigned: { } range })
                    return (range.Start, null);
                if (result.Failure?.Outcome != OfflineOutcome.NotSubmitted)
                    gaps ??= before;
                await new Signal(Scheduler, _groups.Context.TimeProvider).WaitAsync(RepeatPause, cancellationToken).ConfigureAwait(false);
                await When.Online().WaitAsync(cancellationToken).ConfigureAwait(false);

                // What this node has caught up with may contain an attempt that the group has forgotten since.
                if (once.Applied is { } found)
                    return (found.Index, found);
                if (gaps is { } known && known != once.Gaps)
                    throw Failed([command], result with { Failure = new(OfflineOutcome.Unknown, OfflineReason.Overwritten) });
            }
        }
        catch (GroupOfflineException<TCommand> error) when (error.Reason == OfflineReason.UpgradePending && gaps is not null)
        {
            // Only the retry was rejected. An earlier attempt may still be in the log.
            throw new GroupOfflineException<TCommand>(Id, [command], OfflineOutcome.Unknown, OfflineReason.UpgradePending, null, null);
        }
        finally
        {
            calls.Leave(once);
        }
    }
}
