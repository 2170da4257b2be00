using System.Runtime.InteropServices;
using Mosaik.Groups.Driver.Calls;
using Mosaik.Groups.Protocol;

namespace Mosaik.Groups.Driver;

/// <summary>
/// Adapts a state machine that returns a reply for each command. <c>Apply</c> collects the replies of a batch. <c>OnBatchApplied</c> retains
/// those in the awaited range: the log indexes that local callers wait for. <c>DeliverReplies</c> then copies them into each completed call.
/// </summary>
internal sealed class ReplyingStateMachineAdapter<TCommand, TQuery, TResult, TReply>(
    IStateMachine<TCommand, TQuery, TResult, TReply> machine, Func<IStateMachine<TCommand, TQuery, TResult, TReply>>? factory)
    : StateMachineAdapter<TCommand, TQuery, TResult>(machine, factory)
{
    // The retained replies for consecutive log indexes, starting at _firstRetainedIndex. Replies up to _lastDeliveredIndex are no longer
    // needed.
    private readonly List<TReply> _retainedReplies = [];
    private ulong _firstRetainedIndex;
    private ulong _lastDeliveredIndex;
    private TReply[] _currentBatchReplies = [];
    private bool? _appliesInPlace; // cached, because it is read for each command

    private delegate void BatchApplier(ReadOnlySpan<TCommand> commands, Span<TReply> replies, in ApplyContext context);

    public override bool HasReplies => true;

    // In place means that the state machine reads the encoded commands directly from the log's memory.
    private protected override bool AppliesInPlace => _appliesInPlace ??= InPlaceApplier is not null;

    private protected override Delegate BatchMethod =>
        new BatchApplier(((IStateMachine<TCommand, TQuery, TResult, TReply>)Machine).ApplyBatch);

    private InPlaceApplier<TReply>? InPlaceApplier => BuiltIn?.InPlaceApplier as InPlaceApplier<TReply>;

    /// <summary>Gives a call the replies to its commands, which are at <paramref name="assignedRange"/> in the log, if they were retained.</summary>
    public override void DeliverReplies(object call, LogRange assignedRange)
    {
        base.DeliverReplies(call, assignedRange);
        if (call is not ReplyCall<TReply> replyCall)
            return;
        var (firstIndex, lastIndex) = (assignedRange.Start.Value, assignedRange.End.Value);
        if (firstIndex >= _firstRetainedIndex && lastIndex < _firstRetainedIndex + (ulong)_retainedReplies.Count)
            replyCall.Replies = CollectionsMarshal.AsSpan(_retainedReplies).Slice((int)(firstIndex - _firstRetainedIndex), (int)assignedRange.Count).ToArray();
        _lastDeliveredIndex = lastIndex;
    }

    /// <summary>Applies the part of the current batch that starts at <paramref name="offset"/>, and collects its replies.</summary>
    private protected override void Apply(
        ReadOnlySpan<TCommand> commands, ReadOnlySpan<ReadOnlyMemory<byte>> entries, int offset, in ApplyContext context)
    {
        EnsureCapacity(offset + commands.Length);
        var replies = _currentBatchReplies.AsSpan(offset, commands.Length);
        if (InPlaceApplier is { } applyInPlace)
            applyInPlace(entries, replies, context);
        else
            ((IStateMachine<TCommand, TQuery, TResult, TReply>)Machine).ApplyBatch(commands, replies, context);
    }

    private protected override object? GetReply(int offset) => _currentBatchReplies[offset];

    private protected override void OnBatchApplied(int count, ulong firstIndex, LogRange? awaitedRange)
    {
        EnsureCapacity(count);
        RetainAwaitedReplies(_currentBatchReplies.AsSpan(0, count), firstIndex, awaitedRange);

        // After a leader change, this node may apply a command before it learns that a local caller waits for that log index. Collections
        // still need the reply (a bool: whether a conditional write succeeded), so they keep all recent replies.
        if (RecentReplies is { } recentReplies && _currentBatchReplies is bool[] outcomes)
            recentReplies.Add(firstIndex, outcomes.AsSpan(0, count));
        Array.Clear(_currentBatchReplies, 0, count);
    }

    private void EnsureCapacity(int count)
    {
        if (_currentBatchReplies.Length < count)
            Array.Resize(ref _currentBatchReplies, Math.Max(count, 2 * _currentBatchReplies.Length));
    }

    private void RetainAwaitedReplies(ReadOnlySpan<TReply> replies, ulong firstIndex, LogRange? awaitedRange)
    {
        // Keep the replies from earlier batches only if the awaited range directly follows them. This happens when a call's commands span
        // several batches.
        var indexAfterRetained = _firstRetainedIndex + (ulong)_retainedReplies.Count;
        var continuesRetained = awaitedRange is { } range && range.Start.Value == indexAfterRetained;
        if (!continuesRetained)
        {
            _retainedReplies.Clear();
            _lastDeliveredIndex = 0;
        }
        else if (_lastDeliveredIndex >= _firstRetainedIndex)
        {
            var deliveredCount = _lastDeliveredIndex + 1 - _firstRetainedIndex;
            _retainedReplies.RemoveRange(0, (int)Math.Min((ulong)_retainedReplies.Count, deliveredCount));
        }

        if (awaitedRange is not { } rangeToRetain)
            return;
        _firstRetainedIndex = rangeToRetain.Start.Value - (ulong)_retainedReplies.Count;
        var offset = (int)(rangeToRetain.Start.Value - firstIndex);
        _retainedReplies.AddRange(replies.Slice(offset, (int)rangeToRetain.Count));
    }
}
