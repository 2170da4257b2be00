using System.Runtime.CompilerServices;
using Mosaik.Groups.Driver;
using Mosaik.Groups.Driver.Calls;
using Mosaik.Groups.Protocol.Calls;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Primitives;

namespace Mosaik.Groups;

/// <summary>
/// A handle to a group whose machine replies to commands: executing one yields what the machine replied to exactly this
/// command when it was applied on this node.
/// </summary>
/// <inheritdoc cref="Group{TCommand, TQuery, TResult}" path="/remarks"/>
/// <typeparam name="TCommand">What changes the state.</typeparam>
/// <typeparam name="TQuery">A question.</typeparam>
/// <typeparam name="TResult">The answer.</typeparam>
/// <typeparam name="TReply">What becomes of a command.</typeparam>
public sealed class Group<TCommand, TQuery, TResult, TReply> : Group<TCommand, TQuery, TResult>
{
    internal Group(NetworkGroups groups, GroupInstance<TCommand, TQuery, TResult> instance)
        : base(groups, instance)
    {
    }

    /// <summary>Executes a command: completes when it is committed and applied here.</summary>
    /// <param name="command">The command.</param>
    /// <param name="cancellationToken">Stops the observation, not the command.</param>
    /// <returns>The machine's reply, and the command's index in the log.</returns>
    /// <inheritdoc cref="Group{TCommand, TQuery, TResult}.ExecuteAsync" path="/exception"/>
    public new ValueTask<ReplyAt<TReply>> ExecuteAsync(TCommand command, CancellationToken cancellationToken = default)
    {
        var call = Submit(new ReadOnlySpan<TCommand>(in command), SubmitMode.Execute);
        return Traced(call, FirstReplyAsync(command, (ReplyCall<TReply>)call, cancellationToken)); // as made below
    }

    /// <summary>
    /// Executes commands that stay together: completes when the last one is committed and applied here.
    /// </summary>
    /// <param name="commands">At least one command.</param>
    /// <param name="cancellationToken">Stops the observation, not the commands.</param>
    /// <returns>The machine's reply to each, and its index in the log.</returns>
    /// <exception cref="ArgumentException">There is no command.</exception>
    /// <inheritdoc cref="Group{TCommand, TQuery, TResult}.ExecuteAsync" path="/exception"/>
    public new ValueTask<IReadOnlyList<ReplyAt<TReply>>> ExecuteManyAsync(
        IEnumerable<TCommand> commands, CancellationToken cancellationToken = default)
    {
        var array = ToArray(commands);
        var call = (ReplyCall<TReply>)Submit(array, SubmitMode.Execute); // as made below
        return Traced(call, RepliesAsync(array, call, cancellationToken));
    }

    /// <summary>
    /// Executes a command exactly once, whoever leads meanwhile: the call is repeated until it is known to be committed and applied
    /// here. Needs <see cref="GroupOptions.RepeatableCalls"/>.
    /// </summary>
    /// <returns>The machine's reply, and the command's index in the log.</returns>
    /// <exception cref="GroupOfflineException{TCommand}">
    /// <see cref="OfflineReason.ReplyLost"/>: it had been executed before the call, and nobody here remembers the reply.
    /// </exception>
    /// <inheritdoc cref="Group{TCommand, TQuery, TResult}.ExecuteOnceAsync"/>
    public new async ValueTask<ReplyAt<TReply>> ExecuteOnceAsync(
        TCommand command, UniqueId? id = null, CancellationToken cancellationToken = default)
    {
        var (index, applied) = await RepeatAsync(command, id, cancellationToken).ConfigureAwait(false);
        return applied is null
            ? throw new GroupOfflineException<TCommand>(
                Id, [command], OfflineOutcome.Unknown, OfflineReason.ReplyLost, new LogRange(index, index))
            : new ReplyAt<TReply>((TReply)applied.Reply!, index); // of this machine
    }

    /// <summary>As <see cref="Group{TCommand, TQuery, TResult}.ExecuteEncodedAsync"/>, and yields what the machine replied.</summary>
    internal ValueTask<ReplyAt<TReply>> AskEncodedAsync(TCommand command, byte[] encoded, Patience patience, CancellationToken cancellationToken)
    {
        var call = Submit(new ReplyCall<TReply>([encoded], encoded.Length, Scheduler), patience, cancellationToken);
        return Traced(call, FirstReplyAsync(command, call, cancellationToken));
    }

    private protected override CommandCall CallOf(ReadOnlyMemory<byte>[] encoded, long bytes, SubmitMode mode) =>
        mode == SubmitMode.Execute ? new ReplyCall<TReply>(encoded, bytes, Scheduler) : base.CallOf(encoded, bytes, mode);

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    private async ValueTask<ReplyAt<TReply>> FirstReplyAsync(
        TCommand command, ReplyCall<TReply> call, CancellationToken cancellationToken)
    {
        var result = await call.Result.WaitAsync(cancellationToken).ConfigureAwait(false);
        return result is { IsDone: true, Assigned: { } range } && call.Replies is [var reply]
            ? new ReplyAt<TReply>(reply, range.Start)
            : throw Failed([command], result);
    }

    private async ValueTask<IReadOnlyList<ReplyAt<TReply>>> RepliesAsync(
        TCommand[] commands, ReplyCall<TReply> call, CancellationToken cancellationToken)
    {
        var result = await call.Result.WaitAsync(cancellationToken).ConfigureAwait(false);
        if (result is not { IsDone: true, Assigned: { } range } || call.Replies is not { } replies)
            throw Failed(commands, result);
        var answers = new ReplyAt<TReply>[replies.Length];
        for (var i = 0; i < answers.Length; i++)
            answers[i] = new ReplyAt<TReply>(replies[i], new LogIndex(range.Start.Value + (ulong)i));
        return answers;
    }
}
