using Mosaik.Groups.Driver.Calls;
using Mosaik.Groups.Protocol.Calls;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Primitives;

namespace Mosaik.Groups;

// Commands and queries that are retried across leader changes. An attempt that seems to fail may still commit, so a retry could execute
// a command twice. ExecuteOnceAsync prevents that: the command carries a deduplication id, and members skip ids that they have applied.
public partial class Group<TCommand, TQuery, TResult>
{
    private protected static readonly CallOptions RetryUntilCanceled = new() { Timeout = Timeout.InfiniteTimeSpan };
    private protected static readonly CallOptions NoRetries = new() { Timeout = TimeSpan.Zero };

    /// <summary>
    /// Executes a command exactly once, even across leader changes. The call is retried until the command is committed
    /// and applied on this node, and the group deduplicates the retries. Requires
    /// <see cref="GroupOptions.RepeatableCalls"/>.
    /// </summary>
    /// <remarks>
    /// After a cancellation, the outcome of the command is unknown. To make sure that the command is executed, call again with the same id.
    /// You can do so on any member, even after a restart. The group remembers the ids of the last 100,000 such calls; a retry of an older
    /// call is executed again.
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
    public ValueTask<LogIndex> ExecuteOnceAsync(TCommand command, UniqueId? id = null, CancellationToken cancellationToken = default) =>
        ExecuteOnceAsync(command, id, RetryUntilCanceled, cancellationToken);

    /// <summary>Executes a command exactly once, and stops retrying after <see cref="CallOptions.Timeout"/>.</summary>
    /// <param name="command">The command.</param>
    /// <param name="id">The idempotency key of the call, or null to generate one. After a timeout, call again with the same key.</param>
    /// <param name="options">The timeout.</param>
    /// <param name="cancellationToken">Cancels the wait and further retries. The command may still be executed.</param>
    /// <inheritdoc cref="ExecuteOnceAsync(TCommand, UniqueId?, CancellationToken)" path="/returns|/exception"/>
    public async ValueTask<LogIndex> ExecuteOnceAsync(TCommand command, UniqueId? id, CallOptions options, CancellationToken cancellationToken = default) =>
        (await ExecuteDeduplicatedAsync(command, id, options, cancellationToken).ConfigureAwait(false)).Index;

    /// <summary>Executes a command, and retries it if there is no leader or the leader changes.</summary>
    /// <param name="command">The command.</param>
    /// <param name="options">How long and in which cases the command is retried.</param>
    /// <param name="cancellationToken">Cancels the wait and further retries. The command may still be executed.</param>
    /// <inheritdoc cref="ExecuteAsync(TCommand, CancellationToken)" path="/returns|/exception"/>
    public ValueTask<LogIndex> ExecuteAsync(TCommand command, CallOptions options, CancellationToken cancellationToken = default) =>
        SubmitSingleAsync(command, SubmitMode.WaitForCommit, RetrySettings.FromOptions(options), cancellationToken);

    /// <summary>Executes commands as one contiguous batch, and retries the batch if there is no leader or the leader changes.</summary>
    /// <param name="commands">The commands. There must be at least one.</param>
    /// <param name="options">How long and in which cases the batch is retried.</param>
    /// <param name="cancellationToken">Cancels the wait and further retries. The commands may still be executed.</param>
    /// <inheritdoc cref="ExecuteManyAsync(IEnumerable{TCommand}, CancellationToken)" path="/returns|/exception"/>
    public ValueTask<LogRange> ExecuteManyAsync(IEnumerable<TCommand> commands, CallOptions options, CancellationToken cancellationToken = default) =>
        AwaitRangeAsync(ToNonEmptyArray(commands), SubmitMode.WaitForCommit, RetrySettings.FromOptions(options), cancellationToken);

    /// <summary>
    /// Runs a query, and waits for a leader if necessary. A strong query (a leader read) is retried across leader changes. A weak query
    /// (a local read) waits only if this node has not been online in the group yet.
    /// </summary>
    /// <param name="query">The query.</param>
    /// <param name="consistency">Whether to read the local state, which may be stale, or the leader's.</param>
    /// <param name="options">How long the query waits.</param>
    /// <param name="cancellationToken">Cancels the wait and further retries.</param>
    /// <inheritdoc cref="QueryAsync(TQuery, Consistency, CancellationToken)" path="/returns|/exception"/>
    public async ValueTask<QueryResultAt<TResult>> QueryAsync(
        TQuery query, Consistency consistency, CallOptions options, CancellationToken cancellationToken = default)
    {
        var retry = RetrySettings.FromOptions(options);
        ThrowIfDisposed();
        if (consistency != Consistency.Weak)
            return await QueryLeaderAsync(query, retry, cancellationToken).ConfigureAwait(false);
        try
        {
            if (!HasBeenOnline && !Options.AnswersBeforeOnline)
                await When.Online().WaitAsync(options.Timeout, cancellationToken).ConfigureAwait(false);
        }
        catch (TimeoutException)
        {
            throw CreateNotYetOnlineError(query);
        }

        return await QueryAsync(query, consistency, cancellationToken).ConfigureAwait(false);
    }

    /// <summary>Serializes commands for a caller that rebuilds its batch before each retry.</summary>
    internal ReadOnlyMemory<byte>[] Encode(TCommand[] commands) =>
        CommandEncoder.Encode(_instance.Machine.CommandCodec, commands, Options, deduplicationId: null).Commands;

    /// <summary>Executes a command with a deduplication id, so that the command is applied only once even if it is retried.</summary>
    /// <returns>The command's log index and result. The result is null if the command had been applied before this call started.</returns>
    private protected async ValueTask<(LogIndex Index, AppliedCommand? Applied)> ExecuteDeduplicatedAsync(
        TCommand command, UniqueId? id, CallOptions options, CancellationToken cancellationToken)
    {
        var retry = RetrySettings.FromOptions(options) with { Policy = RetryPolicy.Idempotent };
        var deduplicationTable = _instance.Machine.Deduplication ?? throw new InvalidOperationException(
            $"Calls are deduplicated only if all members set GroupOptions.{nameof(GroupOptions.RepeatableCalls)} to true.");
        var deduplicatedCall = deduplicationTable.AddWaiter(id ?? UniqueId.Random(_groups.Context.Random));
        try
        {
            var call = Submit(new ReadOnlySpan<TCommand>(in command), SubmitMode.WaitForCommit, retry, deduplicatedCall, cancellationToken);
            var result = await WithTracing(call, call.Result.WaitAsync(cancellationToken)).ConfigureAwait(false);

            // Check first whether this node has applied the command, because even an attempt that seemed to fail may have committed.
            if (deduplicatedCall.Result is { } appliedCommand)
                return (CallerWrites.OnWritten(appliedCommand.Index), appliedCommand);
            if (!result.IsSuccess)
                ThrowIfDisposed();
            if (result is { IsSuccess: true, AssignedRange: { } range })
                return (CallerWrites.OnWritten(range.Start), Applied: null); // committed, but skipped as a duplicate

            // This node has installed a snapshot that may include the command's effect but no longer its id, so the outcome is unknown.
            if (call.IdMayBeEvicted)
                result = result with { Failure = new(OfflineOutcome.Unknown, OfflineReason.Overwritten) };
            throw CreateOfflineException([command], result);
        }
        finally
        {
            deduplicationTable.RemoveWaiter(deduplicatedCall);
        }
    }

    /// <summary>
    /// Creates the check that runs before each retry. The check returns null if the retry is allowed. It returns a reason if this handle
    /// has been disposed (reported as NoLeader), or if a member now runs an older release that cannot decode the commands.
    /// </summary>
    private Func<OfflineReason?> CreateRetryBlockerCheck(TCommand[] commands) =>
        () => Volatile.Read(ref _disposed) != 0 ? OfflineReason.NoLeader : GetUpgradePendingError(commands)?.Reason;
}
