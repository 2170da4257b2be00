using System.Runtime.CompilerServices;
using Mosaik.Groups.Driver;
using Mosaik.Groups.Driver.Calls;
using Mosaik.Groups.Protocol.Calls;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Primitives;

namespace Mosaik.Groups;

/// <summary>
/// A handle to a group whose state machine replies to commands. Executing a command returns the reply that the state
/// machine produced when it applied that command on this node.
/// </summary>
/// <inheritdoc cref="Group{TCommand, TQuery, TResult}" path="/remarks"/>
/// <typeparam name="TCommand">The type of the commands that change the state.</typeparam>
/// <typeparam name="TQuery">The type of the queries.</typeparam>
/// <typeparam name="TResult">The type of the query results.</typeparam>
/// <typeparam name="TReply">The type of the replies to commands.</typeparam>
public sealed class Group<TCommand, TQuery, TResult, TReply> : Group<TCommand, TQuery, TResult>
{
    internal Group(NetworkGroups groups, GroupInstance<TCommand, TQuery, TResult> instance)
        : base(groups, instance)
    {
    }

    /// <summary>
    /// Executes a command. The task completes when the command is committed and applied on this node.
    /// </summary>
    /// <param name="command">The command.</param>
    /// <param name="cancellationToken">Cancels the wait. The command may still be executed.</param>
    /// <returns>The state machine's reply and the log index of the command.</returns>
    /// <inheritdoc cref="Group{TCommand, TQuery, TResult}.ExecuteAsync(TCommand, CancellationToken)" path="/exception"/>
    public new ValueTask<ReplyAt<TReply>> ExecuteAsync(TCommand command, CancellationToken cancellationToken = default) =>
        ExecuteAsync(command, NoRetries, cancellationToken);

    /// <summary>
    /// Executes commands as one contiguous batch. The task completes when the last command is committed and applied on
    /// this node.
    /// </summary>
    /// <param name="commands">The commands. There must be at least one.</param>
    /// <param name="cancellationToken">Cancels the wait. The commands may still be executed.</param>
    /// <returns>The state machine's reply and the log index for each command.</returns>
    /// <exception cref="ArgumentException"><paramref name="commands"/> is empty.</exception>
    /// <inheritdoc cref="Group{TCommand, TQuery, TResult}.ExecuteAsync(TCommand, CancellationToken)" path="/exception"/>
    public new ValueTask<IReadOnlyList<ReplyAt<TReply>>> ExecuteManyAsync(
        IEnumerable<TCommand> commands, CancellationToken cancellationToken = default) => ExecuteManyAsync(commands, NoRetries, cancellationToken);

    /// <summary>
    /// Executes a command exactly once, even across leader changes. The call is retried until the command is committed
    /// and applied on this node, and the group deduplicates the retries. Requires
    /// <see cref="GroupOptions.RepeatableCalls"/>.
    /// </summary>
    /// <returns>The state machine's reply and the log index of the command.</returns>
    /// <exception cref="GroupOfflineException{TCommand}">
    /// The reason is <see cref="OfflineReason.ReplyLost"/>: an earlier call already executed the command, and this node
    /// no longer has the reply.
    /// </exception>
    /// <inheritdoc cref="Group{TCommand, TQuery, TResult}.ExecuteOnceAsync(TCommand, UniqueId?, CancellationToken)"/>
    public new ValueTask<ReplyAt<TReply>> ExecuteOnceAsync(TCommand command, UniqueId? id = null, CancellationToken cancellationToken = default) =>
        ExecuteOnceAsync(command, id, RetryUntilCanceled, cancellationToken);

    /// <returns>The state machine's reply and the log index of the command.</returns>
    /// <inheritdoc cref="Group{TCommand, TQuery, TResult}.ExecuteAsync(TCommand, CallOptions, CancellationToken)" path="/summary|/param|/exception"/>
    public new ValueTask<ReplyAt<TReply>> ExecuteAsync(TCommand command, CallOptions options, CancellationToken cancellationToken = default)
    {
        var retry = RetrySettings.FromOptions(options);
        var call = Submit(new ReadOnlySpan<TCommand>(in command), SubmitMode.WaitForCommit, retry, deduplicatedCall: null, cancellationToken);
        return WithTracing(call, AwaitReplyAsync(command, (ReplyCall<TReply>)call, cancellationToken));
    }

    /// <returns>The state machine's reply and the log index for each command.</returns>
    /// <inheritdoc cref="Group{TCommand, TQuery, TResult}.ExecuteManyAsync(IEnumerable{TCommand}, CallOptions, CancellationToken)" path="/summary|/param|/exception"/>
    public new ValueTask<IReadOnlyList<ReplyAt<TReply>>> ExecuteManyAsync(
        IEnumerable<TCommand> commands, CallOptions options, CancellationToken cancellationToken = default)
    {
        var array = ToNonEmptyArray(commands);
        var call = (ReplyCall<TReply>)Submit(array, SubmitMode.WaitForCommit, RetrySettings.FromOptions(options), deduplicatedCall: null, cancellationToken);
        return WithTracing(call, AwaitRepliesAsync(array, call, cancellationToken));
    }

    /// <returns>The state machine's reply and the log index of the command.</returns>
    /// <inheritdoc cref="Group{TCommand, TQuery, TResult}.ExecuteOnceAsync(TCommand, UniqueId?, CallOptions, CancellationToken)" path="/summary|/param|/exception"/>
    public new async ValueTask<ReplyAt<TReply>> ExecuteOnceAsync(
        TCommand command, UniqueId? id, CallOptions options, CancellationToken cancellationToken = default)
    {
        var (index, appliedCommand) = await ExecuteDeduplicatedAsync(command, id, options, cancellationToken).ConfigureAwait(false);
        if (appliedCommand is null) // an earlier call with the same id executed the command
            throw new GroupOfflineException<TCommand>(Id, [command], OfflineOutcome.Unknown, OfflineReason.ReplyLost, new LogRange(index, index));
        return new ReplyAt<TReply>((TReply)appliedCommand.Reply!, index); // the state machine's replies are always TReply
    }

    /// <returns>The applied commands with their replies. During an outage, the feed waits instead of failing.</returns>
    /// <inheritdoc cref="Group{TCommand, TQuery, TResult}.WatchAsync" path="/summary|/remarks|/param|/exception"/>
    public new IAsyncEnumerable<GroupChange<TCommand, TReply>> WatchAsync(GroupCheckpoint after = default, CancellationToken cancellationToken = default) =>
        EnumerateChangesAsync(
            GetChangeFeed(), after, static (item, command) => new GroupChange<TCommand, TReply>(item.Checkpoint, item.IsGap, command, item.Reply),
            cancellationToken);

    /// <summary>Like <see cref="Group{TCommand, TQuery, TResult}.ExecuteEncodedAsync"/>, but returns the state machine's reply.</summary>
    internal ValueTask<ReplyAt<TReply>> ExecuteEncodedWithReplyAsync(
        TCommand command, ReadOnlyMemory<byte> encoded, RetrySettings retry, CancellationToken cancellationToken)
    {
        var call = Submit(new ReplyCall<TReply>([encoded], encoded.Length, Scheduler), retry, cancellationToken);
        return WithTracing(call, AwaitReplyAsync(command, call, cancellationToken));
    }

    private protected override CommandCall CreateCall(ReadOnlyMemory<byte>[] encoded, long bytes, SubmitMode mode) =>
        mode == SubmitMode.WaitForCommit ? new ReplyCall<TReply>(encoded, bytes, Scheduler) : base.CreateCall(encoded, bytes, mode);

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    private async ValueTask<ReplyAt<TReply>> AwaitReplyAsync(
        TCommand command, ReplyCall<TReply> call, CancellationToken cancellationToken)
    {
        var result = await call.Result.WaitAsync(cancellationToken).ConfigureAwait(false);
        return result is { IsSuccess: true, AssignedRange: { } range } && call.Replies is [var reply]
            ? CallerWrites.OnWritten(new ReplyAt<TReply>(reply, range.Start))
            : throw CreateOfflineException([command], result);
    }

    private async ValueTask<IReadOnlyList<ReplyAt<TReply>>> AwaitRepliesAsync(
        TCommand[] commands, ReplyCall<TReply> call, CancellationToken cancellationToken)
    {
        var result = await call.Result.WaitAsync(cancellationToken).ConfigureAwait(false);
        if (result is not { IsSuccess: true, AssignedRange: { } range } || call.Replies is not { } replies)
            throw CreateOfflineException(commands, result);
        var results = new ReplyAt<TReply>[replies.Length];
        for (var i = 0; i < results.Length; i++)
            results[i] = new ReplyAt<TReply>(replies[i], new LogIndex(range.Start.Value + (ulong)i));
        return CallerWrites.OnWritten(results);
    }
}
